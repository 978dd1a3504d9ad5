package preau.connector;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/**
 * Client of the gates' session API. It is thread-safe; create one per portal.
 *
 * <p>No call blocks, so an event loop can make them. If no gate answers, the futures of
 * {@link #acquire} and {@link #touch} fail with {@link UnavailableException}.
 */
public final class Client {
  /** Most users that a gate takes in one Touch call. */
  private static final int TOUCH_BATCH = 1000;

  final Gates gates;
  /** The client's own threads. A portal may keep the JVM's common pool busy for long. */
  private final Executor threads = Executors.newCachedThreadPool(Gates::daemon);

  Client(Gates gates) {
    this.gates = gates;
  }

  /** Returns a builder. Building blocks, so do it when the portal starts. */
  public static Options builder() {
    return new Options();
  }

  /** Lets a user in, or gives them a place in the queue. All but the user may be null. */
  public CompletableFuture<Answer> acquire(
      String user, String userClass, String returnPath, String token) {
    return decide(user, userClass, returnPath, token, null).thenApply(Decision::answer);
  }

  /**
   * Like {@link #acquire}, for a portal that takes submissions or marks work.
   *
   * @param atWork true during work such as a quiz, false after it, or null for no change
   */
  public CompletableFuture<Decision> decide(
      String user, String userClass, String returnPath, String token, Boolean atWork) {
    var request = new JsonObject();
    request.addProperty("user", Gates.userKey(user));
    request.addProperty("class", Objects.toString(userClass, ""));
    request.addProperty("return_path", Objects.toString(returnPath, "/"));
    request.addProperty("token", Objects.toString(token, ""));
    if (atWork != null) {
      request.addProperty("at_work", atWork);
    }
    return call("Acquire", request).thenApply(json ->
        new Decision(readAnswer(json), json.get("may_submit").getAsBoolean()));
  }

  /**
   * Keeps active users' sessions from becoming idle.
   *
   * @return seconds left of the sessions that end soon or have ended, by user id
   */
  public CompletableFuture<Map<String, Long>> touch(Collection<String> users) {
    Map<String, String> ids = new LinkedHashMap<>();
    users.forEach(id -> ids.put(Gates.userKey(id), id));
    List<String> keys = List.copyOf(ids.keySet());
    Map<String, Long> left = new LinkedHashMap<>();
    CompletableFuture<Void> done = CompletableFuture.completedFuture(null);
    for (int start = 0; start < keys.size(); start += TOUCH_BATCH) {
      var batch = new JsonArray();
      keys.subList(start, Math.min(start + TOUCH_BATCH, keys.size())).forEach(batch::add);
      var request = new JsonObject();
      request.add("users", batch);
      done = done.thenCompose(previous -> call("Touch", request)).thenAccept(json -> {
        for (JsonElement ending : json.getAsJsonArray("ending")) {
          JsonObject one = ending.getAsJsonObject();
          left.put(ids.get(one.get("user").getAsString()), one.get("left_s").getAsLong());
        }
      });
    }
    return done.thenApply(last -> left);
  }

  /**
   * Ends a user's session, or gives up their place. It never throws, and its future never fails.
   *
   * @return whether a gate has confirmed it
   */
  public CompletableFuture<Boolean> release(String user) {
    return user == null || user.isEmpty()
        ? CompletableFuture.completedFuture(false)
        : releaseKey(Gates.userKey(user));
  }

  CompletableFuture<Boolean> releaseKey(String key) {
    var request = new JsonObject();
    request.addProperty("user", key);
    return call("Release", request).handle((json, error) -> error == null);
  }

  private CompletableFuture<JsonObject> call(String method, JsonObject request) {
    return CompletableFuture.supplyAsync(
        () -> gates.call(method, request, Gates.Patience.ALL), threads);
  }

  private static Answer readAnswer(JsonObject json) {
    return new Answer(
        json.get("admitted").getAsBoolean(),
        json.get("state").getAsString(),
        json.get("ask_in_s").getAsLong(),
        number(json, "left_s"),
        number(json, "ahead"),
        number(json, "wait_p50_s"),
        number(json, "wait_p90_s"),
        json.get("wait_url").getAsString(),
        json.get("reason").getAsString(),
        json.get("token").getAsString());
  }

  private static OptionalLong number(JsonObject json, String name) {
    return json.get(name) instanceof JsonPrimitive value
        ? OptionalLong.of(value.getAsLong())
        : OptionalLong.empty();
  }
}
