package shim;

import java.lang.reflect.Method;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisHelper;
import scala.Option;

/** Objects of Kafka's internal classes whose methods all go to one function. */
final class Stub {
    private static final Map<Class<?>, Class<?>> SUBCLASSES = new ConcurrentHashMap<>();

    interface Handler {
        Object handle(Call call) throws Exception;
    }

    record Call(Class<?> type, Method method, Object[] arguments) {
        String name() {
            return method.getName();
        }

        @SuppressWarnings("unchecked")
        <T> T argument(int index) {
            return (T) arguments[index];
        }

        InternalsNeeded unsupported() {
            return new InternalsNeeded(type.getSimpleName() + "." + name());
        }
    }

    static <T> T of(Class<T> type, Handler handler) {
        // The constructors need the other parts of a broker, so none is called.
        Object stub = ObjenesisHelper.newInstance(SUBCLASSES.computeIfAbsent(type, Stub::subclass));
        ((Proxy) stub).setHandler((self, method, original, arguments) ->
            dispatch(handler, new Call(type, method, arguments)));
        return type.cast(stub);
    }

    private static Object dispatch(Handler handler, Call call) throws Exception {
        if (call.name().equals("toString")) {
            return "stub of " + call.type().getSimpleName();
        }

        // Handlers return Java's Optional also for the methods that are written in Scala.
        Object result = handler.handle(call);
        if (result instanceof Optional<?> optional && call.method().getReturnType() == Option.class) {
            return Option.apply(optional.orElse(null));
        }
        return result;
    }

    private static Class<?> subclass(Class<?> type) {
        ProxyFactory factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }

        // Scala compiles each default argument into a method, which keeps its code.
        factory.setFilter(method ->
            method.getDeclaringClass() != Object.class && !method.getName().contains("$default$"));
        return factory.createClass();
    }
}
