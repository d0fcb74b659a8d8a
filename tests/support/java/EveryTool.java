import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command-line tools in one JVM, which avoids the start of a JVM for each tool.
 *
 * Reads from standard input: the number of words, the class, its arguments and its standard input. Writes to
 * standard output: the exit code, standard output and standard error of the tool.
 */
public class EveryTool {
    private static final long HOOK_S = 5;
    private static final String KAFKA = "org.apache.kafka.";
    private static final List<String> COUNTERS = List.of(
        "clients.admin.KafkaAdminClient.ADMIN_CLIENT_ID_SEQUENCE",
        "clients.consumer.ConsumerConfig.CONSUMER_CLIENT_ID_SEQUENCE",
        "clients.producer.ProducerConfig.PRODUCER_CLIENT_ID_SEQUENCE",
        "tools.BrokerApiVersionsCommand$AdminClient.ADMIN_CLIENT_ID_SEQUENCE");
    private static final List<Runnable> hooks = new CopyOnWriteArrayList<>();
    private static volatile CompletableFuture<Integer> ended;

    public static void main(String[] none) throws Exception {
        DataInputStream asked = new DataInputStream(System.in);
        DataOutputStream answers = new DataOutputStream(new FileOutputStream(FileDescriptor.out));
        Exit.setExitProcedure((code, message) -> {
            ended.complete(code);
            stay();
        });
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        for (int count = words(asked); count > 0; count = words(asked)) {
            String main = asked.readUTF();
            String[] arguments = new String[count - 1];
            for (int at = 0; at < arguments.length; at++) arguments[at] = asked.readUTF();
            System.setIn(new ByteArrayInputStream(asked.readUTF().getBytes()));
            ByteArrayOutputStream out = new ByteArrayOutputStream(), err = new ByteArrayOutputStream();
            System.setOut(new PrintStream(out, true));
            System.setErr(new PrintStream(err, true));
            int code = run(main, arguments);
            answers.writeInt(code);
            write(answers, out);
            write(answers, err);
            answers.flush();
        }
    }

    private static int words(DataInputStream asked) throws IOException {
        try {
            return asked.readInt();
        } catch (java.io.EOFException end) {
            return 0;
        }
    }

    private static void write(DataOutputStream answers, ByteArrayOutputStream text) throws IOException {
        answers.writeInt(text.size());
        text.writeTo(answers);
    }

    /** Reset the number of the next client id. */
    private static void forgetClients() throws ReflectiveOperationException {
        for (String counter : COUNTERS) {
            int dot = counter.lastIndexOf('.');
            Field field = Class.forName(KAFKA + counter.substring(0, dot)).getDeclaredField(counter.substring(dot + 1));
            field.setAccessible(true);
            ((AtomicInteger) field.get(null)).set(1);
        }
    }

    private static int run(String main, String[] arguments) throws Exception {
        forgetClients();
        hooks.clear();
        ended = new CompletableFuture<>();
        CompletableFuture<Integer> mine = ended;
        Thread thread = new Thread(() -> {
            try {
                Class.forName(main).getMethod("main", String[].class).invoke(null, (Object) arguments);
                mine.complete(0);
            } catch (InvocationTargetException thrown) {
                System.err.print("Exception in thread \"main\" ");
                thrown.getCause().printStackTrace();
                mine.complete(1);
            } catch (ReflectiveOperationException wrong) {
                mine.completeExceptionally(wrong);
            }
        }, "main");
        thread.setDaemon(true);
        thread.start();
        int code = mine.get(2, TimeUnit.MINUTES);
        for (Runnable hook : hooks) CompletableFuture.runAsync(hook).get(HOOK_S, TimeUnit.SECONDS);
        return code;
    }

    /** Block the thread of a tool that has exited, so that the tool does not continue. */
    private static void stay() {
        while (true) {
            try {
                Thread.sleep(Long.MAX_VALUE);
            } catch (InterruptedException again) {
                Thread.yield();
            }
        }
    }
}
