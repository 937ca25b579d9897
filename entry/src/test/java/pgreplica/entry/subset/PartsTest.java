package pgreplica.entry.subset;

import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaFieldAccess;
import com.tngtech.archunit.core.domain.JavaMember;
import com.tngtech.archunit.core.domain.JavaModifier;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import java.io.IOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.Instruction;
import java.lang.classfile.instruction.ConstantInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import pgreplica.node.state.Turn;

/** The parts of core/node are those of ARCHITECTURE.md. Each changes only its own state, and reads no sentence. */
class PartsTest {
    private static final String ROOT = "pgreplica.node";
    private static final String OWNER = ROOT + ".state.Owner";
    private static final JavaClasses NODE = new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS).importPackages(ROOT);
    private static final Set<String> LOOKS_INTO_TEXT = Set.of("startsWith", "endsWith", "contains", "indexOf",
            "lastIndexOf", "substring", "charAt", "hashCode");

    /** A part of no node, which does all that a part must not. */
    static final class Meddler {
        boolean meddle(Turn turn) {
            turn.leadership = turn.leadership.withRule(0, "");
            turn.remember(turn.instance);
            return turn.fence.why().equals("no leader is known") || turn.server.hold().startsWith("its WAL");
        }
    }

    @Test
    void partsCallOnlyThoseBelowThemInThePicture() throws IOException {
        var levels = levels();
        assertThat(NODE.stream().map(PartsTest::partOf)).hasSameElementsAs(levels.keySet());
        assertThat(callsUpOrAcross(levels)).isEmpty();
        levels.put("leader", levels.get("server"));
        assertThat(callsUpOrAcross(levels)).contains("leader -> server");
    }

    /** The parts by their row in the picture, from the top. */
    private static Map<String, Integer> levels() throws IOException {
        var picture = Files.readString(Path.of("../ARCHITECTURE.md")).split("## The parts of a node\n")[1]
                .split("\n\\|")[0].lines().toList();
        var levels = new TreeMap<String, Integer>();
        for (int row = 0; row < picture.size(); row++) {
            var box = Pattern.compile("\\[ (\\w+) ]").matcher(picture.get(row));
            while (box.find()) levels.put(box.group(1), row);
        }
        return levels;
    }

    private static Set<String> callsUpOrAcross(Map<String, Integer> levels) {
        var calls = new TreeSet<String>();
        for (var type : NODE) {
            for (var dependency : type.getDirectDependenciesFromSelf()) {
                var target = dependency.getTargetClass();
                if (!target.getPackageName().startsWith(ROOT) || partOf(target).equals(partOf(type))) continue;
                if (levels.get(partOf(target)) <= levels.get(partOf(type))) {
                    calls.add(partOf(type) + " -> " + partOf(target));
                }
            }
        }
        return calls;
    }

    private static String partOf(JavaClass type) {
        return type.getPackageName().replaceFirst(".*\\.", "");
    }

    @Test
    void aPartHasTwentyFilesAtMost() {
        assertThat(NODE.stream().filter(JavaClass::isTopLevelClass)
                .collect(Collectors.groupingBy(PartsTest::partOf, Collectors.counting())))
                .allSatisfy((part, files) -> assertThat(files).as(part).isLessThanOrEqualTo(20));
    }

    @Test
    void onlyItsOwnerChangesAPieceOfState() {
        assertThat(NODE.get(Turn.class).getFields())
                .filteredOn(field -> field.getModifiers().equals(Set.of(JavaModifier.PUBLIC))).isNotEmpty()
                .allMatch(field -> field.isAnnotatedWith(OWNER), "has an owner");
        assertThat(trespasses(NODE)).isEmpty();
        assertThat(trespasses(new ClassFileImporter().importClasses(Meddler.class, Turn.class)))
                .containsExactlyInAnyOrder("Meddler changes leadership", "Meddler changes remember");
    }

    private static List<String> trespasses(JavaClasses classes) {
        var found = new ArrayList<String>();
        for (var member : classes.get(Turn.class).getMembers()) {
            if (!member.isAnnotatedWith(OWNER)) continue;
            for (JavaAccess<?> access : member.getAccessesToSelf()) {
                boolean reads = access instanceof JavaFieldAccess field
                        && field.getAccessType() == JavaFieldAccess.AccessType.GET;
                var by = access.getOriginOwner();
                if (reads || by.isEquivalentTo(Turn.class) || partOf(by).equals(ownerOf(member))) continue;
                found.add(by.getSimpleName() + " changes " + member.getName());
            }
        }
        return found;
    }

    private static Object ownerOf(JavaMember member) {
        return member.getAnnotationOfType(OWNER).get("value").orElseThrow();
    }

    /** {@code Names} knows the names that nodes have in PostgreSQL, which are no sentences. */
    @Test
    void nobodyLooksIntoATextOrComparesItWithAConstant() throws IOException {
        var found = new ArrayList<String>();
        for (var type : NODE) {
            if (!type.getSimpleName().equals("Names")) found.addAll(readingsOfText(type.reflect()));
        }
        assertThat(found).isEmpty();
        assertThat(readingsOfText(Meddler.class)).containsExactly("meddle: equals", "meddle: startsWith");
    }

    private static List<String> readingsOfText(Class<?> type) throws IOException {
        var found = new ArrayList<String>();
        try (var in = type.getResourceAsStream("/" + type.getName().replace('.', '/') + ".class")) {
            for (var method : ClassFile.of().parse(in.readAllBytes()).methods()) {
                boolean afterText = false;
                for (var element : method.code().map(code -> code.elementList()).orElse(List.of())) {
                    if (element instanceof InvokeInstruction call
                            && call.owner().name().equalsString("java/lang/String")) {
                        var name = call.name().stringValue();
                        boolean reads = LOOKS_INTO_TEXT.contains(name) || afterText && name.equals("equals");
                        if (reads) found.add(method.methodName() + ": " + name);
                    }
                    if (element instanceof Instruction) {
                        afterText = element instanceof ConstantInstruction pushed
                                && pushed.constantValue() instanceof String text && text.contains(" ");
                    }
                }
            }
        }
        return found;
    }
}
