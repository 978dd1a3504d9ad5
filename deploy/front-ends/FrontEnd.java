import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.netty.GrpcSslContexts;
import io.grpc.netty.NettyChannelBuilder;
import io.grpc.stub.MetadataUtils;
import java.io.File;
import java.io.IOException;
import java.net.URLEncoder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import preau.v1.Lease.GetTermsRequest;
import preau.v1.Lease.GetTermsResponse;
import preau.v1.Lease.Grant;
import preau.v1.Lease.LeaseRequest;
import preau.v1.Lease.RenewRequest;
import preau.v1.Lease.ReturnRequest;
import preau.v1.LeaseServiceGrpc;
import preau.v1.LeaseServiceGrpc.LeaseServiceBlockingStub;
import preau.v1.Restart.TakeOverRequest;
import preau.v1.RestartServiceGrpc;

/**
 * A complete front-end to copy: it leases slots from Préau, and admits users from them.
 *
 * <p>Keep the class, and replace {@code main} by your portal. The numbered rules are those of
 * docs/src/reference/protocol.md, and docs/src/how-to/front-end.md says how to run this file.
 */
public final class FrontEnd {
  /** Slots for the users who arrive before the next renewal. */
  private static final int SPARE = 16;
  private static final long ORIGIN = System.nanoTime();
  private static final long NEVER = Long.MAX_VALUE / 2;

  private static final class Session {
    final long began = now();
    long seen = began;
    /** Set once the pool's limit is near. */
    long ends = NEVER;
    /** Set while its slot is a reclaimed one. */
    long losesSlot = NEVER;
  }

  private record Reclaimed(long slots, long until) {}

  private final List<String> given = List.of(env("NODES").split(","));
  private final LeaseRequest.Builder take = LeaseRequest.newBuilder()
      .setPool(env("POOL")).setRegion(env("REGION")).setEpoch(System.currentTimeMillis());
  private final Consumer<String> endSession;
  private final Thread renewer = new Thread(this::keepLease);
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final FileChannel runs;
  private volatile boolean stopping;

  // Only the renewer uses these. Times are in milliseconds.
  private final Map<String, ManagedChannel> channels = new HashMap<>();
  private List<String> nodes = given;
  private int node;
  private long timeout = 1_000;
  private long interval = 1_000;
  private long answered = now();
  private long certificateTime;
  private long leaseId;
  private long seq;
  private boolean takesOver;

  // The object's lock guards these.
  private final Map<String, Session> users = new LinkedHashMap<>();
  /** When each refused user last tried. */
  private final Map<String, Long> refused = new HashMap<>();
  /** Mean arrivals between two renewals. */
  private double rate;
  private final List<Reclaimed> reclaimed = new ArrayList<>();
  private GetTermsResponse terms = GetTermsResponse.newBuilder().setSpare(1).build();
  private long termsRead = -NEVER;
  /** Sessions beyond this number pay a debt. */
  private long unshortened = Long.MAX_VALUE;
  /** Mean length of a session; 0 until one has ended. */
  private long stay;
  private long slots;
  private long target;
  private long demand;
  private long arrivals;
  private long deadline;

  /** Keeps a lease. The callback logs a user out whose slot or time is gone, under the lock. */
  public FrontEnd(String holder, Consumer<String> endSession) throws IOException {
    this.endSession = endSession;
    take.setHolder(holder);
    // Each run shares a lock on this file. If none has one, all earlier runs have stopped.
    String name = URLEncoder.encode(env("POOL") + "-" + holder, StandardCharsets.UTF_8);
    Path file = Path.of(System.getProperty("java.io.tmpdir"), "preau-" + name + ".lock");
    runs = FileChannel.open(file, CREATE, READ, WRITE);
    try (var alone = runs.tryLock()) {
      takesOver = alone != null;
    }
    runs.lock(0, Long.MAX_VALUE, true);
    renewer.start();
    // A call can block the renewer past the lease's end.
    timer.scheduleWithFixedDelay(this::endUncovered, 0, 50, TimeUnit.MILLISECONDS);
  }

  /** Admits a user if a slot is free. Call it for each request, or the session turns idle. */
  public synchronized boolean enter(String user) {
    if (users.containsKey(user)) {
      users.get(user).seen = now();
      return true;
    }
    arrivals += refused.remove(user) == null ? 1 : 0;
    if (hasRoom()) {
      users.put(user, new Session());
    } else {
      refused.put(user, now());
    }
    return users.containsKey(user);
  }

  /** Frees a user's slot, after a logout. */
  public synchronized void leave(String user) {
    Session session = users.remove(user);
    if (session != null) {
      long length = now() - session.began;
      stay += stay == 0 ? length : (length - stay) / 16;
    }
  }

  /** Returns the milliseconds that a session has left, once it is time to warn its user. */
  public synchronized OptionalLong endsIn(String user) {
    Session session = users.get(user);
    long ends = session == null ? now() : Math.min(session.ends, session.losesSlot);
    return ends == NEVER ? OptionalLong.empty() : OptionalLong.of(ends - now());
  }

  /** Returns the milliseconds until the cluster reclaims the slots that this holder owes. */
  public synchronized OptionalLong reclaimIn() {
    long left = Math.max(0, termsRead + terms.getReclaimInMs() - now());
    return terms.getOwed() == 0 ? OptionalLong.empty() : OptionalLong.of(left);
  }

  /** Returns the pool's limits of sessions, and the slots that this holder owes. */
  public synchronized GetTermsResponse terms() {
    return terms;
  }

  /** Ends all sessions, and returns the lease. */
  public void close() {
    stopping = true;
    try {
      renewer.join();
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
    }
  }

  private long usable() {
    return now() < deadline ? slots : 0;
  }

  private boolean hasRoom() {
    return users.size() < Math.min(usable(), target); // rules 2 and 4
  }

  private synchronized void endUncovered() {
    reclaimed.removeIf(it -> now() >= it.until());
    long covered = usable() + reclaimed.stream().mapToLong(Reclaimed::slots).sum();
    if (users.size() > covered) { // rule 5
      for (String user : users.keySet().stream().skip(covered).toList()) {
        users.remove(user);
        endSession.accept(user);
      }
    }
  }

  /** Ends sessions by the pool's limits, so that borrowed slots go back in time. */
  private synchronized void applyLimits() {
    var rules = terms.getSession();
    long warning = 1_000L * rules.getWarningS();
    long waiting = Math.min(refused.size(), demand - target); // each ends one old session
    long firstLoss = reclaimed.stream().mapToLong(Reclaimed::until).min().orElse(NEVER);
    long older = 0;
    for (String user : List.copyOf(users.keySet())) {
      Session session = users.get(user);
      session.losesSlot = older >= slots ? firstLoss : NEVER;
      boolean isShort = older < waiting || terms.getOthersWait() || older >= unshortened;
      older++;
      long limit = Math.min(millis(rules.getMaxS()), millis(isShort ? rules.getWhenWaitingS() : 0));
      if (now() + warning >= session.began + limit) {
        session.ends = Math.min(session.ends, now() + Math.min(warning, limit));
      }
      if (now() >= Math.min(session.ends, session.seen + millis(rules.getIdleS()))) {
        leave(user);
        endSession.accept(user);
      }
    }
  }

  /** A refused user counts for as long as they would have stayed, or until there is room. */
  private long wanted() {
    if (hasRoom() && refused.values().stream().allMatch(tried -> now() > tried + 10_000)) {
      refused.clear();
    }
    long oldest = now() - Math.max(stay == 0 ? 600_000 : stay, 2 * interval);
    refused.values().removeIf(tried -> tried <= oldest);
    demand = users.size() + refused.size();
    rate += (arrivals - rate) / 16;
    // A spare slot can cost another holder's user. Ask for free ones, or two for a steady flow.
    long free = terms.getSpare();
    long idle = Math.max(0, slots - demand);
    long spare = Math.max(Math.min(SPARE, free), Math.min(arrivals, idle + free));
    arrivals = 0;
    return demand + Math.max(spare, Math.min(2, (long) (4 * rate)));
  }

  private void keepLease() {
    while (!stopping) {
      applyLimits();
      long sent = now();
      try {
        renew(sent);
        readTerms();
        pause(seq == 1 ? 0 : sent + interval - now());
      } catch (StatusRuntimeException error) {
        failed(error);
        pause(100 + (long) (400 * Math.random()));
      }
    }
    synchronized (this) {
      slots = 0;
      reclaimed.clear();
      endUncovered();
    }
    var request = ReturnRequest.newBuilder().setLeaseId(leaseId).setSeq(++seq).build();
    for (int tries = 0; leaseId != 0 && tries < nodes.size(); tries++) {
      try {
        call(stub -> stub.return_(request));
        leaseId = 0;
      } catch (StatusRuntimeException error) {
        failed(error);
      }
    }
    timer.shutdown();
    channels.values().forEach(ManagedChannel::shutdownNow);
  }

  private void renew(long sent) {
    // Each try is a new request, so `sent` is always the time of its first try.
    var renew = RenewRequest.newBuilder().setLeaseId(leaseId).setSeq(++seq);
    synchronized (this) {
      long wanted = wanted();
      slots = Math.min(usable(), Math.max(users.size(), Math.min(target, wanted))); // rule 3
      renew.setKept(slots).setWanted(wanted);
    }
    Grant grant;
    if (leaseId != 0) {
      var answer = call(stub -> stub.renew(renew.build()));
      List<String> known = answer.getNodesCount() > 0 ? answer.getNodesList() : nodes;
      nodes = Stream.concat(given.stream(), known.stream()).distinct().toList();
      grant = answer.getGrant();
    } else {
      take.setSeq(seq).setKept(renew.getKept()).setWanted(renew.getWanted());
      grant = call(stub -> takesOver ? takeOver(stub) : stub.lease(take.build()).getGrant());
      takesOver = false;
    }
    long ttl = grant.getTtlMs() * (1_000_000 - grant.getDriftPpm()) / 1_000_000;
    leaseId = grant.getLeaseId();
    interval = Math.min(1_000, ttl / 5);
    synchronized (this) {
      if (grant.getSlots() < renew.getKept()) { // rule 4
        reclaimed.add(new Reclaimed(renew.getKept() - grant.getSlots(), deadline));
      }
      slots = grant.getSlots();
      target = grant.getTarget();
      deadline = sent + ttl; // rule 1
    }
  }

  private Grant takeOver(LeaseServiceBlockingStub stub) {
    return RestartServiceGrpc.newBlockingStub(stub.getChannel())
        .withDeadline(stub.getCallOptions().getDeadline())
        .takeOver(TakeOverRequest.newBuilder().setLease(take).build()).getGrant();
  }

  private void readTerms() {
    if (now() < termsRead + 5_000) {
      return;
    }
    GetTermsResponse read;
    try {
      read = call(stub -> stub.getTerms(GetTermsRequest.newBuilder().setLeaseId(leaseId).build()));
    } catch (StatusRuntimeException error) {
      if (error.getStatus().getCode() != Status.Code.UNIMPLEMENTED) {
        return;
      }
      read = GetTermsResponse.newBuilder().setSpare(SPARE).build(); // a node up to 0.4.0
    }
    synchronized (this) {
      terms = read;
      termsRead = now();
      unshortened = read.getShorten() == 0 ? Long.MAX_VALUE : slots - read.getShorten();
    }
  }

  private synchronized void failed(StatusRuntimeException error) {
    System.err.println(error.getMessage());
    var trailers = Objects.requireNonNullElse(error.getTrailers(), new Metadata());
    String reason = String.valueOf(trailers.get(key("preau-reason")));
    if (Set.of("LEASE_ENDED", "NOT_OWNER").contains(reason)) {
      leaseId = slots = 0;
      reclaimed.clear();
    } else if (Set.of("LEASE_CLOSING", "NO_SUCH_LEASE").contains(reason)) {
      leaseId = 0;
    } else if (reason.equals("STALE_EPOCH") && deadline != 0) {
      stopping = true; // a newer run has this holder's name
    } else if (reason.equals("STALE_EPOCH")) {
      take.setEpoch(take.getEpoch() + 60_000); // the wall clock was set back
    }
  }

  private <T> T call(Function<LeaseServiceBlockingStub, T> method) {
    long modified = new File(env("TLS_CERT")).lastModified();
    if (modified != certificateTime) {
      certificateTime = modified;
      channels.values().forEach(ManagedChannel::shutdownNow);
      channels.clear();
    }
    String address = nodes.get(node % nodes.size());
    ManagedChannel channel = channels.computeIfAbsent(address, FrontEnd::connect);
    long began = now();
    Metadata age = new Metadata();
    age.put(key("preau-answer-age-ms"), Long.toString(began - answered));
    try {
      T answer = method.apply(LeaseServiceGrpc.newBlockingStub(channel)
          .withInterceptors(MetadataUtils.newAttachHeadersInterceptor(age))
          .withDeadlineAfter(timeout, TimeUnit.MILLISECONDS));
      answered = now();
      timeout = Math.min(Math.max(1_000, 3 * (answered - began)), 12_000);
      return answer;
    } catch (StatusRuntimeException error) {
      // A balancer picks another node for a new connection.
      channels.remove(address).shutdownNow();
      node++;
      // The node may be frozen, or far away: the timeout grows after silence.
      timeout = Math.min(Math.max(timeout, 2 * (now() - began)), 12_000);
      throw error;
    }
  }

  private static ManagedChannel connect(String address) {
    try {
      // The nodes speak only TLS 1.3, which older versions of Netty offer only on request.
      var tls = GrpcSslContexts.forClient().protocols("TLSv1.3")
          .ciphers(List.of("TLS_AES_128_GCM_SHA256")).trustManager(new File(env("TLS_CA")))
          .keyManager(new File(env("TLS_CERT")), new File(env("TLS_KEY")));
      return NettyChannelBuilder.forTarget(address).sslContext(tls.build()).build();
    } catch (IOException | IllegalArgumentException error) {
      throw Status.UNAVAILABLE.withDescription(error.toString()).asRuntimeException();
    }
  }

  private static String env(String name) {
    return Objects.requireNonNull(System.getenv("PREAU_" + name), "set PREAU_" + name);
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  private static long millis(int limit) {
    return limit == 0 ? NEVER : 1_000L * limit;
  }

  private static long now() {
    return (System.nanoTime() - ORIGIN) / 1_000_000;
  }

  private static void pause(long millis) {
    LockSupport.parkNanos(millis * 1_000_000);
  }

  /** Stands for a portal: 20 users arrive each second, and stay for 2 to 8 s. */
  public static void main(String[] args) throws IOException {
    Map<String, Long> sessions = new HashMap<>();
    Consumer<String> endSession = user -> {
      sessions.remove(user);
      System.out.println("users " + sessions.size());
    };
    // Each running front-end needs a name of its own, which no other machine uses.
    String host = Files.readString(Path.of("/proc/sys/kernel/hostname")).strip();
    var frontEnd = new FrontEnd(env("REGION") + "-java-" + host, endSession);
    Runtime.getRuntime().addShutdownHook(new Thread(frontEnd::close));
    for (long pupil = 0; frontEnd.renewer.isAlive(); pupil++) {
      synchronized (frontEnd) {
        var ended = sessions.keySet().stream().filter(user -> sessions.get(user) < now());
        ended.toList().forEach(endSession.andThen(frontEnd::leave));
        if (frontEnd.enter("pupil-" + pupil)) {
          sessions.put("pupil-" + pupil, now() + 2_000 + (long) (6_000 * Math.random()));
          System.out.println("users " + sessions.size());
        }
      }
      pause(50);
    }
  }
}
