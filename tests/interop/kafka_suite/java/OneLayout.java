package moldau.suite;

import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.test.api.ClusterTest;
import org.apache.kafka.common.test.api.ClusterTestDefaults;
import org.apache.kafka.common.test.api.ClusterTests;
import org.apache.kafka.common.test.api.Type;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Leaves out a test's run on combined nodes if the same configuration also runs with a dedicated controller. */
public final class OneLayout implements ExecutionCondition {
    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        boolean repeated = !Boolean.getBoolean("suite.both.layouts") && context.getDisplayName().contains("Type=Raft-Combined")
            && alwaysRunsIsolated(context);
        return repeated ? ConditionEvaluationResult.disabled("runs with a dedicated controller") : ConditionEvaluationResult.enabled("");
    }

    private static boolean alwaysRunsIsolated(ExtensionContext context) {
        var method = context.getRequiredTestMethod();
        List<ClusterTest> configurations = new ArrayList<>(List.of(method.getAnnotationsByType(ClusterTest.class)));
        for (ClusterTests list : method.getAnnotationsByType(ClusterTests.class)) {
            configurations.addAll(List.of(list.value()));
        }
        ClusterTestDefaults defaults = context.getRequiredTestClass().getDeclaredAnnotation(ClusterTestDefaults.class);
        boolean byDefault = defaults == null || List.of(defaults.types()).contains(Type.KRAFT);
        return !configurations.isEmpty() && configurations.stream()
            .allMatch(test -> test.types().length == 0 ? byDefault : List.of(test.types()).contains(Type.KRAFT));
    }
}
