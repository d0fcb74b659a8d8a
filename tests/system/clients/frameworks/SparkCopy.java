import org.apache.spark.sql.SparkSession;

/** Copies `orders` to text files in `copies` exactly once, and continues at its checkpoint after a restart. */
public class SparkCopy {
    public static void main(String[] arguments) throws Exception {
        SparkSession.builder()
            .master("local[1]")
            .config("spark.driver.host", "127.0.0.1")
            .config("spark.ui.enabled", false)
            .getOrCreate()
            .readStream()
            .format("kafka")
            .option("kafka.bootstrap.servers", arguments[0])
            .option("kafka.isolation.level", "read_committed")
            .option("subscribe", "orders")
            .option("startingOffsets", "earliest")
            .load()
            .selectExpr("CAST(value AS STRING)")
            .writeStream()
            .format("text")
            .option("checkpointLocation", "checkpoint")
            .start("copies")
            .awaitTermination();
    }
}
