package preau.lease;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import preau.connector.Client;
import preau.connector.Gates;
import preau.connector.UnavailableException;

/** The builder of a holder. An option that is not given is read from its variable. */
public final class Options {
  private final Map<String, String> given = new HashMap<>();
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

  /** The name of the gate's lease, if this holder starts it. Default: from the machine. */
  public Options name(String name) {
    return set("HOLDER", Objects.requireNonNull(name, "name"));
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

  /** Logs out a user whose session has ended. A thread of the holder calls it. */
  public Options onEnd(Consumer<String> logOut) {
    onEnd = Objects.requireNonNull(logOut, "onEnd");
    return this;
  }

  /**
   * Starts this machine's gate if none runs. That takes a moment, but waits for no node.
   *
   * @throws IllegalArgumentException if an option is missing or wrong
   * @throws ConnectException if the gate can't start
   */
  public Holder build() {
    try {
      var options = Client.builder().timeoutMs(Holder.TIMEOUT_MS);
      return new Holder(new Gates(options, Map.copyOf(given)), onEnd);
    } catch (UnavailableException e) {
      throw new ConnectException(e.getMessage());
    }
  }

  private Options set(String variable, String value) {
    given.compute("PREAU_" + variable, (name, before) -> value);
    return this;
  }
}
