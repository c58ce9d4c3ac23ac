package chronik.testing;

import java.util.List;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;

/**
 * The hook that keeps the context of a Spring test away from the application's real cluster.
 *
 * <p>Spring loads this class for all its tests, also where JUnit is absent. Only an annotated test may use JUnit here.
 */
final class SpringCustomizerFactory implements ContextCustomizerFactory {
    @Override
    public ContextCustomizer createContextCustomizer(Class<?> test, List<ContextConfigurationAttributes> attributes) {
        return new Customizer(TestContextAnnotationUtils.findMergedAnnotation(test, Chronik.class));
    }

    /** The options are null for a class without the annotation. */
    private record Customizer(Chronik options) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            // A post-processor also sees @PropertySource and @DynamicPropertySource, and runs before the first bean.
            context.addBeanFactoryPostProcessor(beans -> {
                SpringProperties properties = new SpringProperties(context.getEnvironment());
                if (options == null) {
                    properties.replaceForPlainTest();
                } else {
                    properties.replaceForAnnotatedTest(SpringBroker.get(options));
                    new SpringAddressCheck(context).install();
                }
            });
        }

        /**
         * Customizers are a part of the key of Spring's cache. Classes with and without the annotation must share a
         * context, or the listeners of two contexts would compete for the records.
         */
        @Override
        public boolean equals(Object other) {
            return other instanceof Customizer;
        }

        @Override
        public int hashCode() {
            return Customizer.class.hashCode();
        }
    }
}
