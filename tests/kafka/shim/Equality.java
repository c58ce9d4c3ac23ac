package shim;

import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * The comparison of {@code assertEquals}. Some tests compare whole responses, with Kafka's error texts and the order
 * of its hash tables. The protocol defines neither, so both may differ. The result of the run notes each such case.
 */
public final class Equality {
    private static final Pattern ERROR_MESSAGE = Pattern.compile("errorMessage='.*?'(?=, \\w+=|\\))");
    private static final Pattern GROUP_LIST =
        Pattern.compile("\\w*[(\\[](Listed|Described|OffsetFetchResponse)Group\\(");

    public static boolean test(Object expected, Object actual) {
        if (Objects.equals(expected, actual)) {
            return true;
        }
        if (expected == null || actual == null) {
            return false;
        }

        if (differOnlyInErrorText(expected.toString(), actual.toString())) {
            TestContext.current().notes.add("other error text");
            return true;
        }
        if (differOnlyInGroupOrder(expected.toString(), actual.toString())) {
            TestContext.current().notes.add("other order of groups or members");
            return true;
        }
        return false;
    }

    private static boolean differOnlyInErrorText(String expected, String actual) {
        return ERROR_MESSAGE.matcher(expected).find() && withoutErrorText(expected).equals(withoutErrorText(actual));
    }

    private static boolean differOnlyInGroupOrder(String expected, String actual) {
        return GROUP_LIST.matcher(expected).lookingAt() && sortedWords(expected).equals(sortedWords(actual));
    }

    private static String withoutErrorText(String response) {
        return ERROR_MESSAGE.matcher(response).replaceAll("");
    }

    private static List<String> sortedWords(String response) {
        return Arrays.stream(response.split("[ ,()\\[\\]]+")).sorted().toList();
    }
}
