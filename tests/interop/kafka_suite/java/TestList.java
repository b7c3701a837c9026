package moldau.suite;

import java.lang.annotation.Annotation;
import java.lang.reflect.AnnotatedElement;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.List;
import org.apache.kafka.common.test.api.ClusterTemplate;
import org.apache.kafka.common.test.api.ClusterTest;
import org.apache.kafka.common.test.api.ClusterTests;
import org.apache.kafka.common.test.api.Flaky;
import org.junit.jupiter.api.Disabled;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;

/** Prints `class#method` for the tests of the given classes, except those that Kafka has disabled or marked as flaky. */
public final class TestList {
    public static void main(String[] classNames) throws ClassNotFoundException {
        for (String name : classNames) {
            Class<?> type = Class.forName(name, false, TestList.class.getClassLoader());
            if (!Modifier.isAbstract(type.getModifiers()) && !isExcluded(type)) {
                methods(type).forEach(method -> System.out.println(name + "#" + method.getName()));
            }
        }
    }

    /** In a class with cluster tests, the other tests need no node. A class without any starts a cluster itself. */
    static List<Method> methods(Class<?> type) {
        List<Method> all = AnnotationSupport.findAnnotatedMethods(type, Testable.class, HierarchyTraversalMode.TOP_DOWN);
        boolean startsOwnCluster = all.stream().noneMatch(TestList::isClusterTest);
        return all.stream().filter(method -> (startsOwnCluster || isClusterTest(method)) && !isExcluded(method)).toList();
    }

    private static boolean isClusterTest(Method method) {
        return hasAny(method, List.of(ClusterTest.class, ClusterTests.class, ClusterTemplate.class));
    }

    private static boolean isExcluded(AnnotatedElement element) {
        return hasAny(element, List.of(Disabled.class, Flaky.class));
    }

    private static boolean hasAny(AnnotatedElement element, List<Class<? extends Annotation>> annotations) {
        return annotations.stream().anyMatch(element::isAnnotationPresent);
    }
}
