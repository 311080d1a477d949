#include "net/peers/fault_caller.h"

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "net/peers/channel.h"
#include "net/peers/dialer.h"
#include "wire/peer.h"

namespace kvorum::net {
namespace {

using AnswerKind = node::FaultAnswer::Kind;

// One command on its connection: connects, sends, and waits for the answer.
class Call : public std::enable_shared_from_this<Call> {
 public:
  Call(Loop& loop, std::shared_ptr<const PeerCredentials> credentials, std::uint64_t id,
       Bytes frame, FaultCaller::Done done)
      : credentials_(std::move(credentials)),
        id_(id),
        frame_(std::move(frame)),
        done_(std::move(done)),
        channel_(Socket(loop.io())),
        timer_(loop.io()) {}

  void start(Loop& loop, const Address& to, Duration timeout) {
    dialer_.emplace(loop, timeout)
        .dial(to.host, to.port,
              [self = shared_from_this(), timeout](const ErrorOf& failed, Socket socket) {
                if (failed) {
                  const bool nobody = failed == asio::error::connection_refused;
                  return self->finish(nobody ? AnswerKind::kAbsent : AnswerKind::kUnreached,
                                      failed.message());
                }
                self->channel_.reset(std::move(socket));
                self->prove(timeout);
              });
  }

 private:
  void prove(Duration timeout) {
    timer_.expires_after(timeout);
    timer_.async_wait([self = shared_from_this()](const ErrorOf& cancelled) {
      if (!cancelled) {
        self->finish(self->sent_ ? AnswerKind::kUnknown : AnswerKind::kUnreached,
                     "no answer in time");
      }
    });
    auto& socket = channel_.socket();
    set_peer_options(socket);
    channel_.greet(credentials_->connect(0, socket.native_handle()),
                   [self = shared_from_this()](const ErrorOf& failed) {
                     failed ? self->finish(AnswerKind::kUnreached, self->channel_.why(failed))
                            : self->send();
                   });
  }

  void send() {
    if (!done_) {
      return;
    }
    sent_ = true;                 // as far as we can know
    channel_.write_some(frame_);  // it fits a fresh connection's buffer
    read();
  }

  void read() {
    channel_.async_read_some(asio::buffer(buffer_), [self = shared_from_this()](
                                                        const ErrorOf& failed, std::size_t count) {
      failed ? self->finish(AnswerKind::kUnknown, self->channel_.why(failed))
             : self->on_read(count);
    });
  }

  void on_read(std::size_t count) {
    parser_.feed({buffer_.data(), count});
    const auto frame = parser_.next();
    parser_.keep();
    if (!frame) {
      return finish(AnswerKind::kUnknown, frame.error().detail);
    }
    if (!*frame) {
      return read();
    }
    const auto* const answer = std::get_if<FaultFrame>(&**frame);
    if (answer == nullptr || answer->kind == FaultFrame::Kind::kCommand) {
      return finish(AnswerKind::kUnknown, "the node sent an unexpected reply");
    }
    finish(answer->kind == FaultFrame::Kind::kDone ? AnswerKind::kDone : AnswerKind::kRefused,
           answer->text);
  }

  void finish(AnswerKind kind, std::string why) {
    const auto done = std::exchange(done_, nullptr);
    if (!done) {
      return;
    }
    timer_.cancel();
    channel_.close();
    done({id_, kind, std::move(why)});
  }

  std::shared_ptr<const PeerCredentials> credentials_;
  std::uint64_t id_;
  Bytes frame_;
  FaultCaller::Done done_;  // null: answered
  Channel channel_;
  std::optional<Dialer> dialer_;
  Timer timer_;
  bool sent_ = false;
  wire::FrameParser parser_{wire::kMaxHelloBytes};
  std::array<char, wire::kMaxHelloBytes> buffer_;
};

}  // namespace

void FaultCaller::call(const node::FaultCall& call, const Address& to, Done done) {
  const FaultFrame frame{options_.cluster, options_.self, call.to, FaultFrame::Kind::kCommand,
                         call.text};
  Bytes bytes;
  if (open_ == kMaxOpen || to.port == 0 || !wire::encode_fault(frame, bytes)) {
    const auto why = to.port == 0 ? "the node has no address" : "too many commands are in flight";
    asio::post(loop_.io(), [done = std::move(done), id = call.id, why] {
      done({id, AnswerKind::kUnreached, why});
    });
    return;
  }
  ++open_;
  auto counted = [this, done = std::move(done)](const node::FaultAnswer& answer) {
    --open_;
    done(answer);
  };
  std::make_shared<Call>(loop_, credentials_, call.id, std::move(bytes), std::move(counted))
      ->start(loop_, to, options_.handshake_timeout);
}

}  // namespace kvorum::net
