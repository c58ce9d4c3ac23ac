package shim;

import java.io.IOException;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Predicate;
import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.NotFoundException;
import javassist.bytecode.Descriptor;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/** Edits of compiled classes. The code is in Javassist's dialect: $1 is the first argument, $r the return type. */
final class ClassEditor {
    private final Set<CtClass> edited = new HashSet<>();

    CtClass edit(String className) throws NotFoundException {
        CtClass type = ClassPool.getDefault().get(className);
        edited.add(type);
        return type;
    }

    /** Replaces all overloads. */
    void replace(String className, String name, String code) throws NotFoundException, CannotCompileException {
        replaceMatching(className, name, method -> true, code);
    }

    void replaceOverload(String className, String name, int parameters, String code)
            throws NotFoundException, CannotCompileException {
        replaceMatching(className, name, method -> parameterCount(method) == parameters, code);
    }

    void prepend(String className, String name, String code) throws NotFoundException, CannotCompileException {
        edit(className).getDeclaredMethod(name).insertBefore(code);
    }

    /** Replaces the selected calls in all methods of a class. */
    void replaceCalls(String className, Predicate<MethodCall> isSelected, String code)
            throws NotFoundException, CannotCompileException {
        edit(className).instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (isSelected.test(call)) {
                    call.replace(code);
                }
            }
        });
    }

    void write(String folder) throws IOException, CannotCompileException {
        for (CtClass type : edited) {
            type.writeFile(folder);
        }
    }

    private void replaceMatching(String className, String name, Predicate<CtMethod> isSelected, String code)
            throws NotFoundException, CannotCompileException {
        boolean isFound = false;
        for (CtMethod method : edit(className).getDeclaredMethods(name)) {
            if (isSelected.test(method)) {
                method.setBody(code);
                isFound = true;
            }
        }

        // After a rename in Kafka, the tests would otherwise start Kafka's own broker, and pass.
        if (!isFound) {
            throw new NotFoundException(className + "." + name);
        }
    }

    private static int parameterCount(CtMethod method) {
        return Descriptor.numOfParameters(method.getSignature());
    }
}
