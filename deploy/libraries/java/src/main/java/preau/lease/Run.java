package preau.lease;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.net.URLEncoder;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.Locale;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * Tells whether another run on this machine has a holder's name. Each run shares a lock on a file
 * of that name, which the kernel frees after a crash.
 */
final class Run implements AutoCloseable {
  private static final Pattern SERVICE = Pattern.compile("(?m)([^/\\n]+)\\.service$");

  final String name;
  /** Null if there is no lock. */
  private FileChannel file;
  private FileLock shared;
  private String property;

  private Run(String name) {
    this.name = name;
  }

  /** Without a name, numbers a machine's holders, so that a new one takes over from a dead one. */
  static Run claim(Options.Checked options) {
    String given = options.name();
    try {
      if (!given.isEmpty()) {
        return new Run(given).open(options.pool());
      }
      String name = options.region() + "-java-" + machine() + service() + folder();
      for (int number = 1; ; number++) {
        Run run = new Run(number == 1 ? name : name + "-" + number).open(options.pool());
        if (run.file != null && run.check()) {
          return run;
        }
        run.close();
      }
    } catch (IOException | OverlappingFileLockException error) {
      Renewer.LOG.log(Level.WARNING, "no lock file, so a crash leaves the slots blocked: " + error);
      return new Run(given.isEmpty() ? options.region() + "-" + UUID.randomUUID() : given);
    }
  }

  boolean isAlone() {
    try {
      return file != null && check();
    } catch (IOException error) {
      return false;
    }
  }

  /** Returns the users of the last run, if it has crashed. */
  long usersBefore() {
    ByteBuffer text = ByteBuffer.allocate(8);
    try {
      return isAlone() && file.read(text, 0) == text.capacity()
          ? Math.max(0, Long.parseLong(new String(text.array(), UTF_8).strip()))
          : 0;
    } catch (IOException | NumberFormatException error) {
      return 0;
    }
  }

  /** Each write also keeps the cleaners of the temporary directory away from the file. */
  void note(long users) {
    try {
      if (file != null) {
        file.write(UTF_8.encode(String.format(Locale.ROOT, "%8d", users)), 0);
      }
    } catch (IOException error) {
      Renewer.LOG.log(Level.DEBUG, "can't write to the lock file: " + error);
    }
  }

  @Override
  public void close() {
    if (file != null) {
      try {
        file.close();
      } catch (IOException error) {
        Renewer.LOG.log(Level.DEBUG, "can't close the lock file: " + error);
      }
      System.clearProperty(property);
    }
  }

  private Run open(String pool) throws IOException {
    String base = "preau-" + URLEncoder.encode(pool + "-" + name, UTF_8) + ".lock";
    // A process loses its lock when it closes any channel of the file, so it opens only one. A
    // property is seen by all of Tomcat's applications, unlike a static field.
    property = base;
    if (System.getProperties().putIfAbsent(property, "open") == null) {
      try {
        Path path = Path.of(System.getProperty("java.io.tmpdir"), base);
        file = FileChannel.open(path, CREATE, READ, WRITE, LinkOption.NOFOLLOW_LINKS);
      } catch (IOException error) {
        System.clearProperty(property);
        throw error;
      }
      shared = file.lock(0, 1, true);
    }
    return this;
  }

  /** The lock on the second byte keeps other runs from checking while this one has no lock. */
  private boolean check() throws IOException {
    FileLock turn = file.tryLock(1, 1, false);
    if (turn == null) {
      return false;
    }
    try {
      shared.release();
      try (FileLock alone = file.tryLock(0, 1, false)) {
        return alone != null;
      }
    } finally {
      shared = file.lock(0, 1, true);
      turn.release();
    }
  }

  /** Names the service of systemd, which may have its own temporary directory. */
  private static String service() throws IOException {
    Path groups = Path.of("/proc/self/cgroup");
    var found = SERVICE.matcher(Files.exists(groups) ? Files.readString(groups) : "");
    return found.find() ? "-" + found.group(1) : "";
  }

  /** Tells a temporary directory from the machine's, as each Tomcat has its own. */
  private static String folder() {
    String folder = Path.of(System.getProperty("java.io.tmpdir")).toAbsolutePath().toString();
    return folder.equals("/tmp") ? "" : "-" + Integer.toHexString(folder.hashCode());
  }

  private static String machine() throws IOException {
    Path linux = Path.of("/proc/sys/kernel/hostname");
    return Files.exists(linux)
        ? Files.readString(linux).strip()
        : InetAddress.getLocalHost().getHostName();
  }
}
