package moldau.suite;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Modifier;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.dynamic.scaffold.subclass.ConstructorStrategy;
import net.bytebuddy.implementation.InvocationHandlerAdapter;
import net.bytebuddy.matcher.ElementMatchers;
import org.objenesis.ObjenesisHelper;

/**
 * Builds an object of one of Kafka's server classes without running its constructor. Only the methods that are given here
 * work. Every other method throws, so a test never passes on an invented value.
 */
final class View<T> {
    interface Method {
        Object call(Object[] arguments) throws Exception;
    }

    private static final ClassValue<Class<?>> SUBCLASSES = new ClassValue<>() {
        @Override
        protected Class<?> computeValue(Class<?> type) {
            return new ByteBuddy().subclass(type, ConstructorStrategy.Default.NO_CONSTRUCTORS)
                .defineField("handler", InvocationHandler.class, Modifier.PUBLIC)
                .method(ElementMatchers.isPublic().and(ElementMatchers.not(ElementMatchers.isDeclaredBy(Object.class))))
                .intercept(InvocationHandlerAdapter.toField("handler"))
                .make().load(type.getClassLoader()).getLoaded();
        }
    };

    private final Class<T> type;
    private final Map<String, Method> methods = new HashMap<>();

    View(Class<T> type) {
        this.type = type;
    }

    /** Defines all overloads of this name. */
    View<T> method(String name, Method method) {
        methods.put(name, method);
        return this;
    }

    View<T> getter(String name, Callable<Object> getter) {
        return method(name, arguments -> getter.call());
    }

    View<T> action(String name, Runnable action) {
        return method(name, arguments -> {
            action.run();
            return null;
        });
    }

    T build() {
        InvocationHandler handler = (self, called, arguments) -> {
            // Scala fetches each default argument through a method. No view reads such an argument.
            if (called.getName().contains("$default$") && called.getReturnType() == boolean.class) {
                return false;
            }
            Method method = methods.get(called.getName());
            if (method == null) {
                throw new UnsupportedOperationException("inside the JVM: " + type.getSimpleName() + "." + called.getName());
            }
            return method.call(arguments);
        };
        try {
            Object view = ObjenesisHelper.newInstance(SUBCLASSES.get(type));
            view.getClass().getField("handler").set(view, handler);
            return type.cast(view);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }
}
