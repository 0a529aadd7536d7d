import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Map;
import org.apache.hadoop.conf.Configuration;
import org.apache.iceberg.hadoop.HadoopFileIO;
import org.apache.iceberg.io.InputFile;
import org.apache.iceberg.io.OutputFile;
import org.apache.iceberg.io.PositionOutputStream;
import org.apache.iceberg.jdbc.JdbcCatalog;
import org.apache.iceberg.rest.RESTCatalogAdapter;
import org.apache.iceberg.rest.RESTCatalogServlet;
import org.eclipse.jetty.ee10.servlet.ServletContextHandler;
import org.eclipse.jetty.ee10.servlet.ServletHolder;
import org.eclipse.jetty.server.Server;

/** Serves Iceberg's reference catalog on a free port of the loopback address. */
public final class ReferenceCatalog {
  private ReferenceCatalog() {}

  /** Takes the path of a database and the URL of a warehouse, and prints the catalog's URL. */
  public static void main(String[] args) throws Exception {
    Configuration hadoop = new Configuration();
    // The default file system would put a file with checksums beside each file.
    hadoop.set("fs.file.impl", "org.apache.hadoop.fs.RawLocalFileSystem");
    JdbcCatalog catalog = new JdbcCatalog();
    catalog.setConf(hadoop);
    catalog.initialize(
        "reference",
        Map.of(
            "uri", "jdbc:sqlite:" + args[0],
            "warehouse", args[1],
            "io-impl", VerbatimFileIO.class.getName(),
            "clients", "1",
            "jdbc.schema-version", "V1",
            "jdbc.strict-mode", "true"));
    ServletContextHandler context = new ServletContextHandler();
    RESTCatalogServlet servlet = new RESTCatalogServlet(new RESTCatalogAdapter(catalog));
    context.addServlet(new ServletHolder(servlet), "/*");
    Server server = new Server(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
    server.setHandler(context);
    server.start();
    System.out.println("http://127.0.0.1:" + server.getURI().getPort());
    server.join();
  }

  /** Keeps `file:///` in locations. Hadoop shortens it to `file:/`, which ClickHouse cannot read. */
  public static final class VerbatimFileIO extends HadoopFileIO {
    @Override
    public OutputFile newOutputFile(String location) {
      return new VerbatimFile(location, super.newOutputFile(location));
    }
  }

  private record VerbatimFile(String location, OutputFile file) implements OutputFile {
    @Override
    public PositionOutputStream create() {
      return file.create();
    }

    @Override
    public PositionOutputStream createOrOverwrite() {
      return file.createOrOverwrite();
    }

    @Override
    public InputFile toInputFile() {
      return file.toInputFile();
    }
  }
}
