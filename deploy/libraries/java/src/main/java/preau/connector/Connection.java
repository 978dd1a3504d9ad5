package preau.connector;

import java.io.BufferedInputStream;
import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.Socket;
import java.net.StandardProtocolFamily;
import java.net.URL;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Locale;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;

/** HTTP/1.1 to one gate. The JDK's clients reach no Unix socket, and no name with an underscore. */
final class Connection implements Closeable {
  private static final String LENGTH = "content-length:";
  private static final int MAX_BYTES = 8 << 20;

  record Response(int status, String body) {}

  final String address;
  private final Closeable socket;
  private final InputStream in;
  private final OutputStream out;
  private String host = "local";
  private String path = "";

  /** Connects to a URL, or to the path of a socket. */
  Connection(String address, SSLContext tls, int timeoutMs) throws IOException {
    this.address = address;
    if (address.startsWith("/")) {
      SocketChannel channel = SocketChannel.open(StandardProtocolFamily.UNIX);
      socket = channel;
      try {
        // Once the backlog of a frozen gate is full, a blocking connect would never end.
        channel.configureBlocking(false);
        channel.connect(UnixDomainSocketAddress.of(address));
        channel.configureBlocking(true);
        channel.finishConnect();
      } catch (IOException e) {
        close();
        throw e;
      }
      in = new BufferedInputStream(Channels.newInputStream(channel));
      out = Channels.newOutputStream(channel);
      return;
    }
    @SuppressWarnings("deprecation") // URI has no host if the name has an underscore
    URL url = new URL(address);
    host = url.getAuthority();
    path = url.getPath();
    int port = url.getPort() < 0 ? url.getDefaultPort() : url.getPort();
    // The JVM's outbound proxy must not see the secret.
    Socket stream = new Socket(Proxy.NO_PROXY);
    socket = stream;
    try {
      stream.setTcpNoDelay(true);
      stream.connect(new InetSocketAddress(url.getHost(), port), timeoutMs);
      if (url.getProtocol().equals("https")) {
        var secure = (SSLSocket) tls.getSocketFactory()
            .createSocket(stream, url.getHost().replaceAll("[\\[\\]]", ""), port, true);
        var parameters = secure.getSSLParameters();
        parameters.setEndpointIdentificationAlgorithm("HTTPS");
        secure.setSSLParameters(parameters);
        stream = secure;
      }
      in = new BufferedInputStream(stream.getInputStream());
      out = stream.getOutputStream();
    } catch (IOException e) {
      close();
      throw e;
    }
  }

  /** Makes a call. It has no timeout: another thread has to close the connection. */
  Response post(String method, String headers, byte[] json) throws IOException {
    byte[] head = ("POST " + path + "/preau.v1.SessionService/" + method + " HTTP/1.1\r\nHost: "
        + host + "\r\n" + headers + "Content-Length: " + json.length + "\r\n\r\n")
        .getBytes(StandardCharsets.UTF_8);
    byte[] request = Arrays.copyOf(head, head.length + json.length);
    System.arraycopy(json, 0, request, head.length, json.length);
    out.write(request);
    try {
      int status = Integer.parseInt(line().split(" ")[1]);
      int length = -1;
      for (String line = line(); !line.isEmpty(); line = line()) {
        if (line.toLowerCase(Locale.ROOT).startsWith(LENGTH)) {
          length = Integer.parseInt(line.substring(LENGTH.length()).strip());
        }
      }
      byte[] body = in.readNBytes(Math.min(length, MAX_BYTES));
      if (body.length < length) {
        throw new EOFException("the answer is cut short");
      }
      return new Response(status, new String(body, StandardCharsets.UTF_8));
    } catch (IllegalArgumentException | IndexOutOfBoundsException e) {
      throw new IOException("the answer is no gate's", e);
    }
  }

  private String line() throws IOException {
    var line = new StringBuilder();
    for (int next = in.read(); next != '\n'; next = in.read()) {
      if (next < 0 || line.length() > MAX_BYTES) {
        throw new EOFException("the gate has closed the connection");
      }
      line.append((char) next);
    }
    return line.toString().strip();
  }

  @Override
  public void close() {
    try {
      socket.close();
    } catch (IOException e) {
      // Nothing is left to send.
    }
  }
}
