import ca.uhn.hl7v2.*;
import ca.uhn.hl7v2.app.*;
import ca.uhn.hl7v2.llp.MinLowerLayerProtocol;
import ca.uhn.hl7v2.model.*;
import ca.uhn.hl7v2.parser.GenericModelClassFactory;
import ca.uhn.hl7v2.protocol.ReceivingApplication;
import ca.uhn.hl7v2.util.StandardSocketFactory;
import ca.uhn.hl7v2.util.Terser;
import ca.uhn.hl7v2.util.idgenerator.InMemoryIDGenerator;
import ca.uhn.hl7v2.validation.impl.ValidationContextFactory;
import java.io.*;
import java.net.*;
import java.nio.charset.StandardCharsets;
import java.util.*;

/** HAPI as `parser`, `client PORT` or `server PORT`. Each line of its input and output is a text in Base64. */
public class Hapi {
    public static void main(String[] arguments) throws Exception {
        HapiContext context = new DefaultHapiContext(new GenericModelClassFactory());
        context.setValidationContext(ValidationContextFactory.noValidation());
        context.getParserConfiguration().setAllowUnknownVersions(true);
        context.getParserConfiguration().setIdGenerator(new InMemoryIDGenerator());
        context.setLowerLayerProtocol(new MinLowerLayerProtocol(true));
        int port = arguments.length > 1 ? Integer.parseInt(arguments[1]) : 0;
        Initiator client = arguments[0].equals("client") ? context.newClient("127.0.0.1", port, false).getInitiator() : null;
        if (arguments[0].equals("server")) serve(context, port, arguments.length > 2);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            try {
                Message message = context.getPipeParser().parse(new String(Base64.getDecoder().decode(line), StandardCharsets.UTF_8));
                print(client == null ? values(message) : client.sendAndReceive(message).encode());
            } catch (HL7Exception error) {
                print("refused: " + error);
            }
        }
        System.exit(0);
    }

    /** Refuses the patient Wrong, and prints the other messages. */
    static void serve(HapiContext context, int port, boolean isQuiet) throws Exception {
        context.setSocketFactory(new StandardSocketFactory() {
            public ServerSocket createServerSocket() throws IOException {
                return new ServerSocket() {
                    public void bind(SocketAddress ignored) throws IOException {
                        super.bind(new InetSocketAddress("127.0.0.1", port));
                    }
                };
            }
        });
        HL7Service server = context.newServer(port, false);
        server.registerApplication(new ReceivingApplication<Message>() {
            public boolean canProcess(Message message) {
                return true;
            }

            public Message processMessage(Message message, Map<String, Object> metadata) throws HL7Exception {
                String text = (String) metadata.get("raw-message");
                if (text.contains("|Wrong")) throw new HL7Exception("The patient is unknown.");
                if (!isQuiet) print(text);
                try {
                    return message.generateACK();
                } catch (IOException error) {
                    throw new HL7Exception(error);
                }
            }
        });
        server.startAndWait();
        print("ready");
    }

    /** Returns each value after its path, separated by NULs. */
    static String values(Message message) throws HL7Exception {
        StringBuilder found = new StringBuilder();
        Map<String, Integer> counts = new HashMap<>();
        for (String name : message.getNames())
            for (Structure structure : message.getAll(name)) {
                Segment segment = (Segment) structure;
                String prefix = segment.getName() + "[" + counts.merge(segment.getName(), 1, Integer::sum) + "]-";
                for (int field = 1; field <= segment.numFields(); field++)
                    for (int repetition = 0; repetition < segment.getField(field).length; repetition++) {
                        Type type = segment.getField(field, repetition);
                        for (int component = 1; component <= Terser.numComponents(type); component++)
                            for (int sub = 1; sub <= Terser.numSubComponents(type, component); sub++) {
                                String value = Terser.get(segment, field, repetition, component, sub);
                                if (value != null && !value.isEmpty())
                                    found.append(prefix + field + "[" + (repetition + 1) + "]." + component + "." + sub + "\0" + value + "\0");
                            }
                    }
            }
        return found.toString();
    }

    static void print(String text) {
        System.out.println(Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8)));
    }
}
