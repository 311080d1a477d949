// batch_load: closed-loop SETs in pipelines that may end with WAITAOF, which redis-benchmark cannot
// send. bench/peers.py builds it.
// usage: batch_load PORT DEPTH KEYS SECONDS [waitaof]
// Each of 50 connections sends DEPTH SETs of 64 random bytes, and with `waitaof` one WAITAOF 1 1 0.
// Prints SETs per second, and the p50 and p99 of a pipeline in milliseconds.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { kConnections = 50, kMaxDepth = 64, kValueBytes = 64, kTimeoutMs = 10000 };
enum { kMaxPipelines = 10 * 1000 * 1000 };

static const double kWarmUpSeconds = 0.3;
static const char kOk[] = "+OK\r\n";
static const char kWait[] = "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n";
static const char kSynced[] = "*2\r\n:1\r\n:?\r\n";  // ? is the number of replicas

typedef struct {
  int socket;
  size_t received;
  double began;
} Connection;

static int depth;
static int keys;
static int waits;
static char expected[kMaxDepth * sizeof kOk + sizeof kSynced];

static void fail(const char* what) {
  fprintf(stderr, "batch_load: %s\n", what);
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

// Xorshift (Marsaglia, 2003).
static uint64_t next_random(void) {
  static uint64_t state;
  state = state != 0 ? state : (uint64_t)(now() * 1e9);
  state ^= state << 13;
  state ^= state >> 7;
  return state ^= state << 17;
}

static void send_pipeline(Connection* connection) {
  char requests[kMaxDepth * 2 * kValueBytes + sizeof kWait];
  char* end = requests;
  for (int i = 0; i < depth; ++i) {
    end += sprintf(end, "*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n",
                   (int)(next_random() % keys), kValueBytes);
    for (int filled = 0; filled < kValueBytes; filled += sizeof(uint64_t)) {
      const uint64_t text = (next_random() & 0x3f3f3f3f3f3f3f3f) + 0x3030303030303030;
      end = (char*)memcpy(end, &text, sizeof text) + sizeof text;
    }
    end = stpcpy(end, "\r\n");
  }
  end = stpcpy(end, waits ? kWait : "");
  connection->received = 0;
  connection->began = now();
  if (write(connection->socket, requests, end - requests) != end - requests) {
    fail("cannot send");
  }
}

// Returns whether the pipeline's replies are complete.
static int receive(Connection* connection) {
  char replies[sizeof expected] = "";
  const size_t missing = strlen(expected) - connection->received;
  const ssize_t count = read(connection->socket, replies, missing);
  if (count <= 0) {
    fail("the server disconnected");
  }
  for (ssize_t i = 0; i < count; ++i) {
    const char wanted = expected[connection->received++];
    if (wanted == '?' ? replies[i] == '0' : replies[i] != wanted) {
      fail(replies);
    }
  }
  return (size_t)count == missing;
}

static void open_connection(Connection* connection, int port, int poller) {
  const struct sockaddr_in address = {
      .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
  const int on = 1;
  connection->socket = socket(AF_INET, SOCK_STREAM, 0);
  if (connect(connection->socket, (const struct sockaddr*)&address, sizeof address) != 0 ||
      setsockopt(connection->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
      epoll_ctl(poller, EPOLL_CTL_ADD, connection->socket, &event) != 0) {
    fail("cannot connect");
  }
}

static int compare(const void* a, const void* b) {
  return (*(const float*)a > *(const float*)b) - (*(const float*)a < *(const float*)b);
}

int main(int argc, char** argv) {
  if (argc < 5 || (depth = atoi(argv[2])) < 1 || depth > kMaxDepth || (keys = atoi(argv[3])) < 1) {
    fail("usage: batch_load PORT DEPTH KEYS SECONDS [waitaof]");
  }
  waits = argc > 5;
  for (int i = 0; i < depth; ++i) {
    strcat(expected, kOk);
  }
  strcat(expected, waits ? kSynced : "");

  static Connection connections[kConnections];
  const int poller = epoll_create1(0);
  for (int i = 0; i < kConnections; ++i) {
    open_connection(&connections[i], atoi(argv[1]), poller);
    send_pipeline(&connections[i]);
  }
  static float latencies_ms[kMaxPipelines];
  size_t done = 0;
  const double start = now() + kWarmUpSeconds;
  const double end = start + atof(argv[4]);
  while (now() < end && done + kConnections <= kMaxPipelines) {
    struct epoll_event events[kConnections];
    const int ready = epoll_wait(poller, events, kConnections, kTimeoutMs);
    if (ready == 0) {
      fail("no reply");
    }
    for (int i = 0; i < ready; ++i) {
      Connection* connection = events[i].data.ptr;
      if (receive(connection)) {
        const double time = now();
        latencies_ms[done] = (time - connection->began) * 1000;
        done += time >= start;
        send_pipeline(connection);
      }
    }
  }
  const double seconds = now() - start;
  qsort(latencies_ms, done, sizeof(float), compare);
  printf("%.0f %.3f %.3f\n", done * depth / seconds, latencies_ms[done / 2],
         latencies_ms[done * 99 / 100]);
  return 0;
}
