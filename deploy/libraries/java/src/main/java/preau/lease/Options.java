package preau.lease;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** The builder of a holder. An option that is not given is read from its variable. */
public final class Options {
  private static final String ADDRESS = "([\\w.-]+|\\[[0-9a-fA-F:.]+\\]):\\d{1,5}";

  /** Checked options. tls is empty, or has the authority, the certificate and the key. */
  record Checked(List<String> nodes, String pool, String region, String name, List<Path> tls,
      String tlsName, String cluster, Consumer<String> onEnd) {}

  private final Map<String, String> given = new HashMap<>();
  private String name = "";
  private Consumer<String> onEnd = user -> {};

  Options() {}

  /** Addresses as host:port, also between commas. Default: PREAU_NODES. */
  public Options nodes(String... addresses) {
    return set("NODES", String.join(",", addresses));
  }

  /** The pool to lease from. Default: PREAU_POOL. */
  public Options pool(String pool) {
    return set("POOL", pool);
  }

  /** The region to lease for. Default: PREAU_REGION. */
  public Options region(String region) {
    return set("REGION", region);
  }

  /** A name that no other process uses. Default: region, machine, service and a number. */
  public Options name(String name) {
    this.name = Objects.requireNonNull(name, "name");
    return this;
  }

  /** PEM files, read again when they change. Default: PREAU_TLS_CA, _CERT and _KEY. */
  public Options tls(String ca, String cert, String key) {
    return set("TLS_CA", ca).set("TLS_CERT", cert).set("TLS_KEY", key);
  }

  /** The name to use, if the certificate has several. Default: PREAU_TLS_NAME. */
  public Options tlsName(String name) {
    return set("TLS_NAME", name);
  }

  /** The cluster's name, so that other clusters refuse the holder. Default: PREAU_CLUSTER. */
  public Options cluster(String name) {
    return set("CLUSTER", name);
  }

  /**
   * Logs out a user whose time or slot is gone. A thread of the holder calls it, and the slot is
   * free once it returns.
   */
  public Options onEnd(Consumer<String> logOut) {
    onEnd = Objects.requireNonNull(logOut, "onEnd");
    return this;
  }

  /**
   * Starts to lease, without any I/O on this thread.
   *
   * @throws IllegalArgumentException if an option is missing or wrong
   */
  public Holder build() {
    var nodes = Arrays.stream(required("nodes", "NODES").split(",")).map(String::strip).toList();
    for (String address : nodes.isEmpty() ? List.of("") : nodes) {
      if (!address.matches(ADDRESS)) {
        throw new IllegalArgumentException("nodes: \"" + address + "\" given, expected host:port");
      }
    }
    var files = List.of("TLS_CA", "TLS_CERT", "TLS_KEY");
    boolean hasTls = files.stream().anyMatch(it -> !get(it).isEmpty());
    var tls = (hasTls ? files.stream() : Stream.<String>empty()).map(it -> required("tls", it));
    return new Holder(new Checked(nodes, required("pool", "POOL"), required("region", "REGION"),
        name, tls.map(Path::of).toList(), get("TLS_NAME"), get("CLUSTER"), onEnd));
  }

  private Options set(String variable, String value) {
    given.put(variable, value);
    return this;
  }

  private String get(String variable) {
    String value = given.get(variable) == null
        ? System.getenv("PREAU_" + variable)
        : given.get(variable);
    return value == null ? "" : value.strip();
  }

  private String required(String option, String variable) {
    if (get(variable).isEmpty()) {
      throw new IllegalArgumentException(
          option + ": nothing given; pass it, or set PREAU_" + variable);
    }
    return get(variable);
  }
}
