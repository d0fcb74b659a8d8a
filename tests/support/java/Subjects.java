import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.HexFormat;

/** Prints the subject of each certificate, from which Kafka makes the principal. Lines are hexadecimal. */
public class Subjects {
    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        var factory = CertificateFactory.getInstance("X.509");
        for (String line; (line = input.readLine()) != null; ) {
            var encoded = new ByteArrayInputStream(HexFormat.of().parseHex(line));
            var subject = ((X509Certificate) factory.generateCertificate(encoded)).getSubjectX500Principal();
            System.out.println(HexFormat.of().formatHex(subject.getName().getBytes(StandardCharsets.UTF_8)));
        }
    }
}
