import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import preau.lease.ConnectException;
import preau.lease.Holder;

/** Calls the Java library for each line of stdin, as driver.py does with the Python one. */
public final class Driver {
  private static final List<String> ENDED = new CopyOnWriteArrayList<>();
  private static volatile CompletableFuture<Void> mayEnd = CompletableFuture.completedFuture(null);
  private static Holder holder;

  /** The argument is the holder's name, if there is one. */
  public static void main(String[] args) throws Exception {
    try (var lines = new BufferedReader(new InputStreamReader(System.in))) {
      holder = Holder.builder().name(args.length > 0 ? args[0] : "").onEnd(Driver::onEnd).build();
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        String[] words = (line + " -").split(" ");
        System.out.println(answer(words[0], words[1]));
      }
    } catch (IllegalArgumentException | ConnectException | CompletionException error) {
      System.out.println("error: " + error.getMessage());
    }
  }

  private static void onEnd(String user) {
    ENDED.add(user);
    mayEnd.join();
    if (user.equals("broken")) {
      throw new IllegalStateException("this logout fails");
    }
  }

  private static Object answer(String verb, String word) throws IOException {
    var status = holder.status();
    long age = status.answerAge().map(Duration::toSeconds).orElse(0L);
    return switch (verb) {
      case "ready" -> holder.ready().join().status().name();
      case "enter" -> holder.enter(word);
      case "ends_in" -> holder.endsIn(word).map(it -> "" + it.toSeconds()).orElse("none");
      case "status" ->
          status.slots() + " " + status.users() + " " + age + " " + status.superseded();
      case "ended" -> String.join(" ", ENDED);
      case "fork" -> new ProcessBuilder("sleep", "300").start().pid();
      default -> act(verb, word);
    };
  }

  private static String act(String verb, String word) {
    switch (verb) {
      case "leave" -> holder.leave(word);
      case "hang" -> mayEnd = new CompletableFuture<>();
      case "go" -> mayEnd.complete(null);
      case "interrupt" -> Thread.currentThread().interrupt();
      default -> holder.close();
    }
    return "ok";
  }
}
