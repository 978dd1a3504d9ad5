import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.Metadata;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import preau.v1.Lease.LeaseRequest;
import preau.v1.LeaseServiceGrpc;
import preau.v1.Session.AcquireRequest;
import preau.v1.Session.EndingSession;
import preau.v1.Session.ReleaseRequest;
import preau.v1.Session.TouchRequest;
import preau.v1.SessionServiceGrpc;

/** Calls a gate and a node with nothing but generated stubs, and prints what they answer. */
public final class Calls {
  /** Takes the address of a gate's session API, a portal's secret, and the address of a node. */
  public static void main(String[] args) {
    Metadata secret = new Metadata();
    secret.put(key("authorization"), "Bearer " + args[1]);
    var stranger = SessionServiceGrpc.newBlockingStub(connect(args[0]));
    var gate = stranger.withInterceptors(MetadataUtils.newAttachHeadersInterceptor(secret));
    var pupil = AcquireRequest.newBuilder().setUser("pupil").build();
    var both = TouchRequest.newBuilder().addUsers("pupil").addUsers("stranger").build();
    Runnable touch = () -> System.out.println(
        "ending: " + gate.touch(both).getEndingList().stream().map(EndingSession::getUser).toList()
    );

    System.out.println("in: " + gate.acquire(pupil).getState());
    touch.run();
    gate.release(ReleaseRequest.newBuilder().setUser("pupil").build());
    touch.run();
    print(failure(() -> gate.acquire(AcquireRequest.getDefaultInstance())));
    print(failure(() -> stranger.acquire(pupil)));

    var node = LeaseServiceGrpc.newBlockingStub(connect(args[2]));
    var lease = LeaseRequest.newBuilder().setPool("none").setRegion("a").setHolder("b");
    var refusal = failure(() -> node.lease(lease.setEpoch(1).setSeq(1).build()));
    System.out.println("reason: " + refusal.getTrailers().get(key("preau-reason")));
    System.exit(0);
  }

  private static ManagedChannel connect(String address) {
    return ManagedChannelBuilder.forTarget(address).usePlaintext().build();
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  private static StatusRuntimeException failure(Runnable call) {
    try {
      call.run();
    } catch (StatusRuntimeException error) {
      return error;
    }
    throw new AssertionError("the call has succeeded");
  }

  private static void print(StatusRuntimeException error) {
    var status = error.getStatus();
    System.out.println(status.getCode() + " " + status.getDescription().split(",")[0]);
  }
}
