import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.regex.Pattern;

/** Reads hexadecimal lines of an expression and texts. Prints each text with `~` for each match. */
public class Matches {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            var pattern = Pattern.compile(decode(words[0]));
            for (int at = 1; at < words.length; at++) {
                String rest = pattern.matcher(decode(words[at])).replaceAll("~");
                System.out.println(HexFormat.of().formatHex(rest.getBytes(StandardCharsets.UTF_8)));
            }
        }
    }

    private static String decode(String digits) {
        return new String(HexFormat.of().parseHex(digits), StandardCharsets.UTF_8);
    }
}
