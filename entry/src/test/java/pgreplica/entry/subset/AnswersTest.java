package pgreplica.entry.subset;

import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.tngtech.archunit.core.domain.AccessTarget.CodeUnitCallTarget;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaCodeUnit;
import com.tngtech.archunit.core.domain.JavaFieldAccess;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import com.tngtech.archunit.lang.ArchCondition;
import com.tngtech.archunit.lang.ConditionEvents;
import com.tngtech.archunit.lang.SimpleConditionEvent;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

/** In core/node, a class that answers questions is marked {@code @OnlyReads}, and changes nothing. */
class AnswersTest {
    private static final JavaClasses NODE = new ClassFileImporter()
            .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
            .importPackages("pgreplica.node");
    private static final String MARK = "pgreplica.node.facts.OnlyReads";
    /** The next state, open to change while a step is made. */
    private static final String TURN = "pgreplica.node.state.Turn";
    private static final Set<String> CHANGERS = changers();

    @Test
    void answeringChangesNothing() {
        classes().that().areAnnotatedWith(MARK).should(ONLY_READ).check(NODE);
    }

    /** The rule above is able to fail: by a field, by a method of the turn, by another class that acts. */
    @Test
    void actingIsNoticed() {
        assertThatThrownBy(() -> classes().that().haveSimpleName("Leading").should(ONLY_READ).check(NODE))
                .isInstanceOf(AssertionError.class)
                .hasMessageContaining("Leading.noteTried sets vacancy")
                .hasMessageContaining("Leading.handOver calls Turn.log")
                .hasMessageContaining("Leading.handOver asks Consensus, which acts");
    }

    private static final ArchCondition<JavaClass> ONLY_READ = new ArchCondition<>("only read") {
        @Override
        public void check(JavaClass asked, ConditionEvents events) {
            for (var access : asked.getAccessesFromSelf()) {
                String fault = fault(access);
                if (!fault.isEmpty()) {
                    String where = asked.getSimpleName() + "." + access.getOrigin().getName();
                    events.add(SimpleConditionEvent.violated(asked, where + " " + fault));
                }
            }
        }
    };

    private static String fault(JavaAccess<?> access) {
        var owner = access.getTargetOwner();
        if (access instanceof JavaFieldAccess field) {
            return sets(field) && !owner.equals(access.getOriginOwner()) ? "sets " + field.getName() : "";
        }
        String name = access.getName();
        if (owner.getName().equals(TURN)) return CHANGERS.contains(name) ? "calls Turn." + name : "";
        boolean passedOn = access.getTarget() instanceof CodeUnitCallTarget call
                && call.getRawParameterTypes().stream().anyMatch(type -> type.getName().equals(TURN));
        return passedOn && !owner.isAnnotatedWith(MARK) ? "asks " + owner.getSimpleName() + ", which acts" : "";
    }

    private static boolean sets(JavaFieldAccess access) {
        return access.getAccessType() == JavaFieldAccess.AccessType.SET;
    }

    /** The methods of the turn that change it, themselves or by another one. */
    private static Set<String> changers() {
        var changers = new TreeSet<String>();
        int before;
        do {
            before = changers.size();
            for (var method : NODE.get(TURN).getMethods()) {
                if (changes(method, changers)) changers.add(method.getName());
            }
        } while (changers.size() > before);
        return changers;
    }

    private static boolean changes(JavaCodeUnit method, Set<String> changers) {
        return method.getFieldAccesses().stream().anyMatch(AnswersTest::sets)
                || method.getMethodCallsFromSelf().stream().anyMatch(call -> call.getName().equals("add")
                        || call.getTargetOwner().getName().equals(TURN) && changers.contains(call.getName()));
    }
}
