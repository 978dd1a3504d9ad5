package preau.connector;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URI;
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
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Builder of a client. A bad value throws an IllegalArgumentException. */
public final class Options {
  List<String> gates;
  String secret;
  SSLContext tls;
  Duration connectTimeout = Duration.ofSeconds(1);
  Duration timeout = Duration.ofSeconds(5);

  Options() {}

  /** Sets the addresses of the gates' session API, separated by commas. Required. */
  public Options gates(String addresses) {
    if (addresses == null) {
      throw bad("gates", null, "give at least one gate's address");
    }
    gates = Arrays.stream(addresses.split(",", -1)).map(Options::gateAddress).toList();
    return this;
  }

  /** Reads the session API's secret from a file. Required. */
  public Options secretFile(String path) {
    secret = new String(read("secretFile", path), StandardCharsets.UTF_8).strip();
    // HttpClient would refuse such a header with a message that quotes the secret.
    if (!secret.matches("[ -~]+")) {
      throw bad("secretFile", path, "put the secret in it, as one line of ASCII");
    }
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

  /** Returns the client. */
  public Client build() {
    if (gates == null) {
      throw bad("gates", null, "give at least one gate's address");
    }
    if (secret == null) {
      throw bad("secretFile", null, "name a file that the portal can read");
    }
    return new Client(new Gates(this));
  }

  static IllegalArgumentException bad(String field, Object value, String cure) {
    String shown = value == null ? "unset" : ('"' + value.toString() + '"');
    return new IllegalArgumentException(
        "preau: option " + field + " is " + shown.replaceAll("//.*@", "//***@") + "; " + cure);
  }

  private static String gateAddress(String gate) {
    String address = gate.strip().replaceAll("/+$", "");
    try {
      URI uri = URI.create(address);
      if (address.matches("https?://[^@?#]+") && uri.getHost() != null && uri.getPort() < 65536) {
        return address;
      }
    } catch (IllegalArgumentException e) {
      // The message below names the option too.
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
