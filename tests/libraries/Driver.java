import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.IntStream;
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
    } catch (IllegalArgumentException | CompletionException error) {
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

  private static Object answer(String verb, String word) throws InterruptedException {
    var status = holder.status();
    long age = status.answerAge().map(Duration::toSeconds).orElse(0L);
    return switch (verb) {
      case "ready" -> holder.ready().join().status().name();
      case "enter" -> holder.enter(word);
      case "ends_in" -> holder.endsIn(word).map(it -> "" + it.toSeconds()).orElse("none");
      case "status" ->
          status.slots() + " " + status.users() + " " + age + " " + status.superseded();
      case "ended" -> String.join(" ", ENDED);
      case "crowd" -> crowd(Integer.parseInt(word));
      default -> act(verb, word);
    };
  }

  private static String act(String verb, String word) {
    switch (verb) {
      case "leave" -> holder.leave(word);
      case "hang" -> mayEnd = new CompletableFuture<>();
      case "go" -> mayEnd.complete(null);
      default -> holder.closeAsync().join();
    }
    return "ok";
  }

  private static double crowd(int seconds) throws InterruptedException {
    while (IntStream.range(0, 10_000).filter(it -> holder.enter("" + it)).count() < 10_000) {
      Thread.sleep(500);
    }
    long began = System.nanoTime();
    long used = processorTime();
    for (int tick = 0; tick < 10 * seconds; tick++) {
      for (int user : List.of(2 * tick, 2 * tick + 1)) {
        holder.leave("" + user);
        holder.enter("" + (user + 10_000));
      }
      for (int user = 0; user < 100; user++) {
        holder.enter("" + (2 * tick + 2 + (100 * tick + user) % 10_000));
      }
      Thread.sleep(100);
    }
    return (double) (processorTime() - used) / (System.nanoTime() - began);
  }

  private static long processorTime() {
    return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos();
  }
}
