package preau.connector;

import com.google.gson.JsonArray;
import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonPrimitive;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Collection;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.function.Predicate;

/**
 * Client of the gates' session API. It is thread-safe; create one per portal.
 *
 * <p>No call blocks, so an event loop can make them. If no gate answers, the futures of
 * {@link #acquire} and {@link #touch} fail with {@link UnavailableException}.
 */
public final class Client {
  /** Most users that a gate takes in one Touch call. */
  private static final int TOUCH_BATCH = 1000;

  private final Gates gates;

  Client(Gates gates) {
    this.gates = gates;
  }

  /** Returns a builder. Building reads files, so do it when the portal starts. */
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
    return decide(user, userClass, returnPath, token, atWork, true);
  }

  CompletableFuture<Decision> decide(String user, String userClass, String returnPath,
      String token, Boolean atWork, boolean waits) {
    var request = new JsonObject();
    request.addProperty("user", userKey(user));
    request.addProperty("class", Objects.toString(userClass, ""));
    request.addProperty("return_path", Objects.toString(returnPath, "/"));
    request.addProperty("token", Objects.toString(token, ""));
    if (atWork != null) {
      request.addProperty("at_work", atWork);
    }
    return gates.call("Acquire", request, json ->
        new Decision(readAnswer(json), !new JsonPrimitive(false).equals(json.get("may_submit"))),
        waits);
  }

  /**
   * Keeps active users' sessions from becoming idle.
   *
   * @return seconds left of the sessions that end soon or have ended, by user id
   */
  public CompletableFuture<Map<String, Long>> touch(Collection<String> users) {
    Map<String, String> ids = new LinkedHashMap<>();
    users.forEach(id -> ids.put(userKey(id), id));
    List<String> keys = List.copyOf(ids.keySet());
    Map<String, Long> left = new LinkedHashMap<>();
    CompletableFuture<Void> done = CompletableFuture.completedFuture(null);
    for (int start = 0; start < keys.size(); start += TOUCH_BATCH) {
      var batch = new JsonArray();
      keys.subList(start, Math.min(start + TOUCH_BATCH, keys.size())).forEach(batch::add);
      var request = new JsonObject();
      request.add("users", batch);
      done = done.thenCompose(previous -> gates.call("Touch", request, json -> ending(json, ids)))
          .thenAccept(left::putAll);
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
        : releaseKey(userKey(user));
  }

  CompletableFuture<Boolean> releaseKey(String key) {
    var request = new JsonObject();
    request.addProperty("user", key);
    return gates.call("Release", request, json -> true).exceptionally(error -> false);
  }

  static String userKey(String id) {
    if (id == null || id.isEmpty()) {
      throw new IllegalArgumentException("preau: a user id must not be empty");
    }
    try {
      MessageDigest sha256 = MessageDigest.getInstance("SHA-256");
      return HexFormat.of().formatHex(sha256.digest(id.getBytes(StandardCharsets.UTF_8)));
    } catch (NoSuchAlgorithmException e) {
      throw new AssertionError("every JVM has SHA-256", e);
    }
  }

  private static Answer readAnswer(JsonObject json) {
    Predicate<JsonPrimitive> isUrl = url -> url.isString() && url.getAsString().matches("[!-~]*");
    return new Answer(
        field(json, "admitted", JsonPrimitive::isBoolean).getAsBoolean(),
        optionalText(json, "state"),
        field(json, "ask_in_s", JsonPrimitive::isNumber).getAsLong(),
        optionalNumber(json, "left_s"),
        optionalNumber(json, "ahead"),
        optionalNumber(json, "wait_p50_s"),
        optionalNumber(json, "wait_p90_s"),
        field(json, "wait_url", isUrl).getAsString(),
        optionalText(json, "reason"),
        field(json, "token", JsonPrimitive::isString).getAsString());
  }

  private static Map<String, Long> ending(JsonObject json, Map<String, String> ids) {
    Map<String, Long> left = new LinkedHashMap<>();
    for (JsonElement element : json.getAsJsonArray("ending")) {
      JsonObject one = element.getAsJsonObject();
      String id = ids.get(field(one, "user", JsonPrimitive::isString).getAsString());
      if (id != null) {
        left.put(id, field(one, "left_s", JsonPrimitive::isNumber).getAsLong());
      }
    }
    return left;
  }

  /** Checks the type, because Gson would read any text as the boolean false. */
  private static JsonPrimitive field(JsonObject json, String name, Predicate<JsonPrimitive> fits) {
    JsonPrimitive value = json.getAsJsonPrimitive(name);
    if (value == null || !fits.test(value)) {
      throw new IllegalArgumentException("unreadable field " + name);
    }
    return value;
  }

  private static String optionalText(JsonObject json, String name) {
    return json.get(name) instanceof JsonPrimitive ? json.get(name).getAsString() : "";
  }

  private static OptionalLong optionalNumber(JsonObject json, String name) {
    return json.get(name) instanceof JsonPrimitive
        ? OptionalLong.of(json.get(name).getAsLong())
        : OptionalLong.empty();
  }
}
