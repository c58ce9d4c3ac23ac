package chronik.testing;

import java.lang.reflect.Method;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.extension.ExtensionConfigurationException;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.env.StandardEnvironment;
import org.springframework.test.context.junit.jupiter.SpringExtension;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/** The check that fails an annotated Spring test if an address of another cluster could not be replaced. */
final class SpringAddressCheck implements BeanPostProcessor, SmartLifecycle {
    private static final String SPRING_KAFKA = "org.springframework.kafka.";
    private static final String KAFKA_BINDER =
            "org.springframework.cloud.stream.binder.kafka.properties.KafkaBinderConfigurationProperties";

    /** The methods of spring-kafka that lead to a client's configuration. An application need not have that library. */
    private static final List<String> GETTERS = List.of(
            "getConfigurationProperties",
            "getProducerFactory",
            "getConsumerFactory",
            "getStreamsConfiguration",
            "getListenerContainers",
            "getContainerProperties",
            "getKafkaConsumerProperties");

    private final ConfigurableApplicationContext context;
    private final SpringProperties properties;

    SpringAddressCheck(ConfigurableApplicationContext context) {
        this.context = context;
        properties = new SpringProperties(context.getEnvironment());
    }

    /** Checks the context of a test. A class without the annotation may have started it, and then without a check. */
    static void checkContextOf(ExtensionContext test) {
        if (SpringExtension.getApplicationContext(test) instanceof ConfigurableApplicationContext context) {
            new SpringAddressCheck(context).checkAll();
        }
    }

    /** Checks the context while it starts, because beans create topics and read records before the first test. */
    void install() {
        checkBinderVariables();
        context.getBeanFactory().addBeanPostProcessor(this);
        context.getBeanFactory().registerSingleton(SpringAddressCheck.class.getName(), this);
    }

    @Override
    public Object postProcessBeforeInitialization(Object bean, String name) {
        checkBean(name, bean);
        return bean;
    }

    /** The containers of listeners are no beans. They exist in the first phase, and start in a later one. */
    @Override
    public int getPhase() {
        return Integer.MIN_VALUE;
    }

    @Override
    public void start() {
        checkAll();
    }

    @Override
    public void stop() {}

    @Override
    public boolean isRunning() {
        return false;
    }

    private void checkAll() {
        checkBinderVariables();
        properties.effectiveAddresses(context.getEnvironment().getPropertySources()).forEach((name, value) -> {
            if (!properties.isAllowed(value)) {
                throw refusal("the property " + name + "=" + value, "Remove it, or add @Chronik to each class that "
                        + "shares this application context");
            }
        });

        for (String name : context.getBeanFactory().getSingletonNames()) {
            checkBean(name, context.getBeanFactory().getSingleton(name));
        }
    }

    /** A binder has its own context, in which system properties and variables precede our replacements. */
    private void checkBinderVariables() {
        if (!ClassUtils.isPresent(KAFKA_BINDER, context.getClassLoader())) {
            return;
        }

        properties.effectiveAddresses(new StandardEnvironment().getPropertySources()).forEach((name, value) -> {
            if (AddressKind.normalize(name).startsWith("spring") && !properties.isAllowed(value)) {
                throw refusal("Spring Cloud Stream reads the variable or system property " + name + "=" + value,
                        "Unset it for the tests, or move it to a properties file");
            }
        });
    }

    private void checkBean(String name, Object bean) {
        // A call of a getter would fail a later verifyNoInteractions.
        if (bean == null || !extendsSpringKafka(bean.getClass()) || isMock(bean)) {
            return;
        }

        for (String getter : GETTERS) {
            Object part = get(bean, getter);
            if (part instanceof Map<?, ?> config) {
                config.forEach((key, value) -> checkConfig(name, key.toString(), value));
            } else if (part instanceof Collection<?> containers) {
                containers.forEach(container -> checkBean(name, container));
            } else {
                checkBean(name, part);
            }
        }
    }

    private void checkConfig(String bean, String key, Object value) {
        AddressKind.of(key).ifPresent(kind -> {
            if (!properties.isAllowed(value)) {
                String addresses = String.join(",", AddressKind.split(value));
                throw refusal("the bean " + bean + " has " + key + "=" + addresses,
                        "Use the property " + kind.commonProperty + " for this address");
            }
        });
    }

    private static ExtensionConfigurationException refusal(String cause, String remedy) {
        return new ExtensionConfigurationException(cause + ". @Chronik cannot replace this address, so the test could "
                + "reach a real cluster. " + remedy + ". If the test needs the address, declare it with "
                + "@DynamicPropertySource.");
    }

    private static boolean extendsSpringKafka(Class<?> type) {
        return type != null && (type.getName().startsWith(SPRING_KAFKA) || extendsSpringKafka(type.getSuperclass()));
    }

    private boolean isMock(Object bean) {
        try {
            Class<?> mockito = ClassUtils.forName("org.mockito.Mockito", context.getClassLoader());
            Object details = mockito.getMethod("mockingDetails", Object.class).invoke(null, bean);
            return Boolean.TRUE.equals(get(details, "isMock"));
        } catch (ReflectiveOperationException noMockito) {
            return false;
        }
    }

    /** The result of a method without parameters; null if the object lacks the method, or has no such value. */
    private static Object get(Object object, String getter) {
        Method method = ReflectionUtils.findMethod(object.getClass(), getter);
        try {
            return method != null && method.trySetAccessible() ? method.invoke(object) : null;
        } catch (ReflectiveOperationException unsupported) {
            // For example, a RoutingKafkaTemplate has no single producer factory.
            return null;
        }
    }
}
