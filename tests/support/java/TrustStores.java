import java.io.FileInputStream;
import java.io.FileOutputStream;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.util.Arrays;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/**
 * Writes stores with the key of `source.p12` to the current directory, as keytool does.
 * Prints the name of each file, and the subjects that Java trusts if the file is a trust store.
 */
public class TrustStores {
    private static final char[] PASSWORD = "secret".toCharArray();

    public static void main(String[] arguments) throws Exception {
        var source = KeyStore.getInstance("PKCS12");
        source.load(new FileInputStream("source.p12"), PASSWORD);
        print("source.p12", source);
        var key = (PrivateKey) source.getKey("node", PASSWORD);
        Certificate[] chain = source.getCertificateChain("node");
        for (String type : new String[] {"JKS", "PKCS12"}) {
            for (int length = 0; length <= chain.length; length++) {
                for (boolean hasEntry : new boolean[] {false, true}) {
                    if (length == 0 && !hasEntry) continue;
                    var store = KeyStore.getInstance(type);
                    store.load(null, null);
                    if (length > 0) store.setKeyEntry("node", key, PASSWORD, Arrays.copyOf(chain, length));
                    if (hasEntry) store.setCertificateEntry("CARoot", chain[1]);
                    String name = "chain-" + length + (hasEntry ? "-and-entry." : ".") + type;
                    try (var file = new FileOutputStream(name)) {
                        store.store(file, PASSWORD);
                    }
                    store.load(new FileInputStream(name), PASSWORD);
                    print(name, store);
                }
            }
        }
    }

    private static void print(String name, KeyStore store) throws Exception {
        var factory = TrustManagerFactory.getInstance("PKIX");
        factory.init(store);
        System.out.print(name);
        for (var trusted : ((X509TrustManager) factory.getTrustManagers()[0]).getAcceptedIssuers()) {
            System.out.print(" " + trusted.getSubjectX500Principal().getName());
        }
        System.out.println();
    }
}
