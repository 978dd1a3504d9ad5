package preau.connector;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Builder of a client. A bad value throws an IllegalArgumentException. */
public final class Options {
  List<String> gates;
  String secret;
  private SSLContext tls;
  Duration connectTimeout = Duration.ofSeconds(1);
  Duration timeout = Duration.ofSeconds(5);

  Options() {}

  /** Sets the addresses of the session API, comma separated. Default: PREAU_GATES. */
  public Options gates(String addresses) {
    if (addresses == null) {
      throw bad("gates", null, "give at least one gate's address");
    }
    gates = Arrays.stream(addresses.split(",", -1)).map(Options::gateAddress).toList();
    return this;
  }

  /** Reads the named gates' secret from a file. Default: PREAU_SECRET_FILE. */
  public Options secretFile(String path) {
    secret = readSecret(path);
    return this;
  }

  /** Trusts a file's PEM certificates instead of the system's. Null or empty changes nothing. */
  public Options caFile(String path) {
    if (path == null || path.isEmpty()) {
      return this;
    }
    var pem = new ByteArrayInputStream(read("caFile", path));
    try {
      KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
      store.load(null, null);
      for (Certificate one : CertificateFactory.getInstance("X.509").generateCertificates(pem)) {
        store.setCertificateEntry("ca" + store.size(), one);
      }
      if (store.size() == 0) {
        throw new GeneralSecurityException("no certificate");
      }
      var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
      trust.init(store);
      tls = SSLContext.getInstance("TLS");
      tls.init(null, trust.getTrustManagers(), null);
    } catch (GeneralSecurityException | IOException e) {
      throw bad("caFile", path, "name a file with PEM certificates");
    }
    return this;
  }

  /** Sets the time to connect to one gate. Default: 1,000. */
  public Options connectTimeoutMs(long value) {
    connectTimeout = milliseconds("connectTimeoutMs", value);
    return this;
  }

  /** Sets the time for a whole call to one gate. Default: 5,000. */
  public Options timeoutMs(long value) {
    timeout = milliseconds("timeoutMs", value);
    return this;
  }

  /**
   * Returns the client. If no gate is named, it starts the one of this machine, for PREAU_NODES,
   * PREAU_POOL and PREAU_REGION.
   *
   * @throws UnavailableException if that gate can't start
   */
  public Client build() {
    if (gates == null && !System.getenv().getOrDefault("PREAU_GATES", "").isBlank()) {
      gates(System.getenv("PREAU_GATES"));
    }
    if (gates != null && secret == null) {
      secretFile(System.getenv("PREAU_SECRET_FILE"));
    }
    if (tls == null) {
      caFile(System.getenv("PREAU_CA_FILE"));
    }
    return new Client(new Gates(this, Map.of()));
  }

  SSLContext tls() throws IOException {
    try {
      return tls != null || gates == null ? tls : SSLContext.getDefault();
    } catch (GeneralSecurityException e) {
      throw new IOException(e);
    }
  }

  static String readSecret(String path) {
    String text = new String(read("secretFile", path), StandardCharsets.UTF_8);
    String secret = text.replace("\uFEFF", "").strip(); // an editor's byte order mark
    if (!secret.matches("[ -~]+")) {
      throw bad("secretFile", path, "put the secret in it, as one line of ASCII");
    }
    return secret;
  }

  static IllegalArgumentException bad(String field, Object value, String cure) {
    String shown = value == null ? "unset" : ('"' + value.toString() + '"');
    return new IllegalArgumentException(
        "preau: option " + field + " is " + shown.replaceAll("//.*@", "//***@") + "; " + cure);
  }

  private static String gateAddress(String gate) {
    String address = gate.strip().replaceAll("/+$", "");
    if (address.matches("https?://(\\[[\\w:.]+\\]|[\\w.-]+)(:\\d{1,5})?(/[^\\s@?#]*)?")) {
      return address;
    }
    throw bad("gates", gate, "write each address as http://HOST:PORT or https://HOST:PORT");
  }

  private static byte[] read(String field, String path) {
    try {
      return Files.readAllBytes(Path.of(path == null ? "" : path));
    } catch (IOException | IllegalArgumentException e) {
      throw bad(field, path, "name a file that the portal can read");
    }
  }

  private static Duration milliseconds(String field, long value) {
    if (value < 1 || value > 60_000) {
      throw bad(field, value, "give 1 to 60000 milliseconds");
    }
    return Duration.ofMillis(value);
  }
}
