import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.util.HashMap;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;

/**
 * Asks Kafka's authorizer. It logs its decisions to standard output. Each line of the input is a command with
 * words between tabs: `new ALLOWS_WITHOUT_ACLS`, `acl RESOURCE_TYPE NAME PATTERN PRINCIPAL HOST OPERATION
 * PERMISSION`, `ask TYPE PRINCIPAL HOST OPERATION RESOURCE_TYPE NAME`, or `any` with the same words but no name,
 * whose answer is a line of its own.
 */
public final class AuthorizerDecisions {
    public static void main(String[] arguments) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        String allowsWithoutAcls = "false";
        Map<Uuid, StandardAcl> acls = new HashMap<>();
        StandardAuthorizer authorizer = null;
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            String[] words = line.split("\t", -1);
            if (words[0].equals("new")) {
                allowsWithoutAcls = words[1];
                acls.clear();
                authorizer = null;
            } else if (words[0].equals("acl")) {
                acls.put(Uuid.randomUuid(), acl(words));
            } else {
                if (authorizer == null) {
                    authorizer = authorizer(allowsWithoutAcls, acls);
                }
                AclOperation operation = AclOperation.fromCode(Byte.parseByte(words[4]));
                ResourceType type = ResourceType.fromCode(Byte.parseByte(words[5]));
                if (words[0].equals("any")) {
                    System.out.println(authorizer.authorizeByResourceType(client(words), operation, type));
                } else {
                    ResourcePattern resource = new ResourcePattern(type, words[6], PatternType.LITERAL);
                    authorizer.authorize(
                        client(words), java.util.List.of(new Action(operation, resource, 1, true, true)));
                }
            }
        }
    }

    private static StandardAuthorizer authorizer(String allowsWithoutAcls, Map<Uuid, StandardAcl> acls) {
        StandardAuthorizer authorizer = new StandardAuthorizer();
        authorizer.withPluginMetrics(new PluginMetricsImpl(new Metrics(), Map.of()));
        authorizer.configure(Map.of(
            "super.users", "User:root", "allow.everyone.if.no.acl.found", allowsWithoutAcls, "node.id", "1"));
        authorizer.loadSnapshot(acls);
        authorizer.completeInitialLoad();
        return authorizer;
    }

    private static StandardAcl acl(String[] words) {
        return new StandardAcl(
            ResourceType.fromCode(Byte.parseByte(words[1])),
            words[2],
            PatternType.fromCode(Byte.parseByte(words[3])),
            words[4],
            words[5],
            AclOperation.fromCode(Byte.parseByte(words[6])),
            AclPermissionType.fromCode(Byte.parseByte(words[7])));
    }

    private static AuthorizableRequestContext client(String[] words) throws Exception {
        KafkaPrincipal principal = new KafkaPrincipal(words[1], words[2]);
        InetAddress address = InetAddress.getByName(words[3]);
        return new AuthorizableRequestContext() {
            public String listenerName() { return "PLAINTEXT"; }
            public SecurityProtocol securityProtocol() { return SecurityProtocol.PLAINTEXT; }
            public KafkaPrincipal principal() { return principal; }
            public InetAddress clientAddress() { return address; }
            public int requestType() { return 1; }
            public int requestVersion() { return 0; }
            public String clientId() { return ""; }
            public int correlationId() { return 0; }
        };
    }
}
