package shim;

/** Ends a test that reads a part of a Java broker which no request reveals. Tests do not catch an {@code Error}. */
final class InternalsNeeded extends Error {
    private static final long serialVersionUID = 1;

    InternalsNeeded(String part) {
        super(part);
    }
}
