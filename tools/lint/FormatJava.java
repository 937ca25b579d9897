import static org.eclipse.jdt.core.formatter.DefaultCodeFormatterConstants.*;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

import org.eclipse.jdt.core.JavaCore;
import org.eclipse.jdt.core.ToolFactory;
import org.eclipse.jdt.core.formatter.CodeFormatter;
import org.eclipse.jface.text.BadLocationException;
import org.eclipse.jface.text.Document;

/**
 * {@code write FILE...} formats Java files in place; {@code check FILE...} fails if that would change one. Where the
 * author broke a line of code it stays broken.
 */
final class FormatJava {
    private static final String JAVA = "25";
    private static final Pattern PATTERNS = Pattern.compile("case [^;{}]*?,[^;{}]*?->");

    private FormatJava() {}

    public static void main(String[] arguments) throws IOException, BadLocationException {
        var formatter = ToolFactory.createCodeFormatter(style());
        boolean checks = arguments[0].equals("check");
        boolean failed = false;
        for (var file : List.of(arguments).subList(1, arguments.length)) {
            var path = Path.of(file);
            var text = Files.readString(path);
            var formatted = format(formatter, text);
            if (formatted == null) throw new IOException(file + " is no Java that can be parsed");
            if (formatted.equals(text)) continue;
            if (checks) System.err.println(file + ": not formatted");
            else Files.writeString(path, formatted);
            failed |= checks;
        }
        if (failed) System.exit(1);
    }

    private static String format(CodeFormatter formatter, String text) throws BadLocationException {
        var edit = formatter.format(CodeFormatter.K_COMPILATION_UNIT | CodeFormatter.F_INCLUDE_COMMENTS, text, 0,
                text.length(), 0, "\n");
        if (edit == null) return null;
        // The formatter does not know patterns with commas between them, and would make one long line of them.
        var patterns = PATTERNS.matcher(text).results().toList();
        for (var change : edit.getChildren()) {
            if (patterns.stream()
                    .anyMatch(label -> change.getOffset() > label.start() && change.getOffset() < label.end())) {
                edit.removeChild(change);
            }
        }
        var document = new Document(text);
        edit.apply(document);
        return document.get();
    }

    private static Map<String, String> style() {
        var style = getJavaConventionsSettings();
        style.put(JavaCore.COMPILER_SOURCE, JAVA);
        style.put(JavaCore.COMPILER_COMPLIANCE, JAVA);
        style.put(JavaCore.COMPILER_CODEGEN_TARGET_PLATFORM, JAVA);
        style.put(FORMATTER_TAB_CHAR, JavaCore.SPACE);
        style.put(FORMATTER_TAB_SIZE, "4");
        style.put(FORMATTER_LINE_SPLIT, "120");
        style.put(FORMATTER_ALIGNMENT_FOR_ARGUMENTS_IN_ANNOTATION,
                createAlignmentValue(false, WRAP_COMPACT, INDENT_DEFAULT));
        for (var key : List.copyOf(style.keySet())) {
            if (key.matches(".*keep_.*_on_one_line")) style.put(key, ONE_LINE_PRESERVE);
        }
        style.put(FORMATTER_KEEP_CODE_BLOCK_ON_ONE_LINE, ONE_LINE_IF_EMPTY);
        for (var yes : List.of(FORMATTER_KEEP_THEN_STATEMENT_ON_SAME_LINE, FORMATTER_KEEP_ELSE_STATEMENT_ON_SAME_LINE,
                FORMATTER_KEEP_SIMPLE_IF_ON_ONE_LINE, FORMATTER_KEEP_SIMPLE_FOR_BODY_ON_SAME_LINE,
                FORMATTER_KEEP_SIMPLE_WHILE_BODY_ON_SAME_LINE, FORMATTER_INDENT_SWITCHSTATEMENTS_COMPARE_TO_SWITCH)) {
            style.put(yes, TRUE);
        }
        style.put(FORMATTER_COMMENT_LINE_LENGTH, "120");
        for (var no : List.of(FORMATTER_JOIN_WRAPPED_LINES, FORMATTER_COMMENT_FORMAT_HTML,
                FORMATTER_COMMENT_FORMAT_SOURCE, FORMATTER_COMMENT_INDENT_ROOT_TAGS,
                FORMATTER_COMMENT_INSERT_EMPTY_LINE_BEFORE_ROOT_TAGS)) {
            style.put(no, FALSE);
        }
        for (var space : List.of(FORMATTER_INSERT_SPACE_AFTER_OPENING_BRACE_IN_ARRAY_INITIALIZER,
                FORMATTER_INSERT_SPACE_BEFORE_CLOSING_BRACE_IN_ARRAY_INITIALIZER)) {
            style.put(space, JavaCore.DO_NOT_INSERT);
        }
        return style;
    }
}
