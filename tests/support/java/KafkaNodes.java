import java.io.BufferedReader;
import java.io.FileReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.io.Reader;
import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.common.utils.Time;

/**
 * Runs nodes of Apache Kafka in one JVM, because starting a JVM takes most of the time of a node's start.
 *
 * Reads commands from standard input: `format FILE CLUSTER_ID`, `start FILE`, `stop FILE`, where FILE is a server.properties.
 * Answers each with one line: "done" or the error. Logs go to standard error.
 */
public class KafkaNodes {
    static final Map<String, KafkaRaftServer> running = new HashMap<>();

    public static void main(String[] none) throws Exception {
        PrintStream answers = System.out;
        System.setOut(System.err);
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            String answer = "done";
            try {
                run(line.split(" "));
            } catch (Throwable failure) {
                failure.printStackTrace();
                answer = failure.toString().replace('\n', ' ');
            }
            answers.println(answer);
            answers.flush();
        }
        Runtime.getRuntime().halt(0);
    }

    static void run(String[] words) throws Exception {
        switch (words[0]) {
            case "format" -> {
                String[] arguments = {"format", "--standalone", "-t", words[2], "-c", words[1]};
                if (StorageTool.execute(arguments, System.err) != 0) throw new IllegalStateException("not formatted");
            }
            case "start" -> {
                Properties properties = new Properties();
                try (Reader file = new FileReader(words[1])) {
                    properties.load(file);
                }
                KafkaRaftServer server = new KafkaRaftServer(KafkaConfig.fromProps(properties), Time.SYSTEM);
                server.startup();
                running.put(words[1], server);
            }
            case "stop" -> running.remove(words[1]).shutdown();
            default -> throw new IllegalArgumentException(words[0]);
        }
    }
}
