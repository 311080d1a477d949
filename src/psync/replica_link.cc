#include "psync/replica_link.h"

#include <algorithm>
#include <utility>

#include "base/parse.h"
#include "base/shown_text.h"
#include "health/decode.h"
#include "health/field_decoder.h"
#include "rdb/format.h"
#include "rdb/writer.h"
#include "text/units.h"
#include "wire/resp.h"

namespace kvorum::app::importer {
namespace {

constexpr Duration kSourceConnectTimeout = 10s;
constexpr Duration kSourceSilenceTimeout = 60s;  // as a Redis replica; the source pings every 10 s
constexpr Duration kSourcePollInterval = 100ms;
constexpr std::size_t kMaxSyncLineBytes = 4096;

struct InheritedFields {
  std::string id = "none";
  std::int64_t next_offset = 0;

  static void each_field(auto& self, const auto& field) {
    field("master_replid2", self.id);
    field("second_repl_offset", self.next_offset);
  }
};

Position inherited_position(ByteView info) {
  const auto fields = status::decode_fields<InheritedFields>(info, ':', '\n');
  return {fields.id, static_cast<std::uint64_t>(std::max<std::int64_t>(fields.next_offset - 1, 0))};
}

}  // namespace

Result<ReplicationState> replication_state(const SourceServer& server) {
  auto link = ReplicaLink::open(server);
  const auto info =
      link.and_then([](ReplicaLink& open) { return open.ask({"INFO", "replication"}); });
  if (!info) {
    return std::unexpected(info.error());
  }
  const auto fields = status::decode_info(info->text);
  if (!fields.master_repl_offset) {
    return link->refusal("INFO", info->is_error() ? info->text : "it has no replication offset");
  }
  const auto has = [&info](ByteView text) { return info->text.find(text) != Bytes::npos; };
  return ReplicationState{{fields.master_replid.value_or(""), *fields.master_repl_offset},
                          has("master_link_status:"),
                          has("master_link_status:down"),
                          inherited_position(info->text)};
}

Result<void> check_history(const SourceServer& server, const Position& received) {
  return replication_state(server).and_then([&](const ReplicationState& state) -> Result<void> {
    for (const auto& known : {state.position, state.inherited}) {
      if ((known.id.empty() || known.id == received.id) && known.offset >= received.offset) {
        return {};
      }
    }
    return fail(kOtherHistory,
                "the source {} came back with another history: a restart or failover may have lost "
                "writes that the import has copied",
                to_string(server.endpoint));
  });
}

Result<ReplicaLink> ReplicaLink::open(const SourceServer& server) {
  auto connection = client::Connection::open(server.endpoint, server.tls, kSourceConnectTimeout);
  if (!connection) {
    return fail(ErrorCode::kIo, "the source: {}", connection.error().detail);
  }
  ReplicaLink link(std::move(*connection));
  return link.log_in(server.login).transform([&link] { return std::move(link); });
}

Result<void> ReplicaLink::send(std::initializer_list<ByteView> request) {
  Bytes bytes;
  wire::append_request(request, bytes);
  return connection_.send(bytes, kSourceSilenceTimeout).transform_error([](const Error& error) {
    return Error{error.code, "the source disconnected: " + error.detail};
  });
}

Result<wire::Reply> ReplicaLink::ask(std::initializer_list<ByteView> request) {
  return send(request).and_then([this] {
    return connection_.receive(kSourceConnectTimeout).transform_error([](const Error& error) {
      return Error{ErrorCode::kIo, fmt::format("the source did not reply ({}); if it uses TLS, the "
                                               "URL must begin with rediss://",
                                               error.detail)};
    });
  });
}

std::unexpected<Error> ReplicaLink::refusal(ByteView command, ByteView error) const {
  const auto* hint =
      error.starts_with("NOAUTH") ? " Put the password in the URL, or in KVORUM_SOURCE_PASSWORD."
      : error.starts_with("NOMASTERLINK") ? ". This replica has lost its primary."
      : command == "PSYNC" ? ". If it allows no replicas, import an RDB file instead."
                           : "";
  return fail(ErrorCode::kRefused, "the source {} refused {}: {}{}", address(), command, error,
              hint);
}

Result<void> ReplicaLink::log_in(const client::Login& login) {
  if (login.user.empty() && login.password.empty()) {
    return {};
  }
  const auto reply = login.user.empty() ? ask({"AUTH", login.password})
                                        : ask({"AUTH", login.user, login.password});
  return reply.and_then([this](const wire::Reply& answer) {
    return answer.is_error() ? refusal("AUTH", answer.text) : Result<void>();
  });
}

Result<ByteView> ReplicaLink::receive() {
  if (!unread_.empty()) {
    returned_ = std::exchange(unread_, {});
    return returned_;
  }
  auto bytes = connection_.receive_bytes(kSourcePollInterval);
  if (!bytes) {
    return fail(ErrorCode::kIo, "the source disconnected: {}", bytes.error().detail);
  }
  if (!bytes->empty()) {
    heard_at_ = Clock::now();
  } else if (Clock::now() - heard_at_ > kSourceSilenceTimeout) {
    return fail(ErrorCode::kIo, "the source {} has sent nothing for {} s", address(),
                kSourceSilenceTimeout / 1s);
  }
  return bytes;
}

Result<void> ReplicaLink::acknowledge(std::uint64_t offset) {
  return send({"REPLCONF", "ACK", std::to_string(offset)});
}

Result<void> ReplicaLink::receive_more() {
  auto earlier = std::exchange(unread_, {});
  return receive().transform([&](ByteView bytes) { unread_ = std::move(earlier.append(bytes)); });
}

// While it prepares the snapshot, the server sends empty lines.
Result<Bytes> ReplicaLink::read_line(const OnProgress& on_progress) {
  while (true) {
    unread_.erase(0, unread_.find_first_not_of('\n'));
    if (const auto end = unread_.find("\r\n"); end != Bytes::npos) {
      auto line = unread_.substr(0, end);
      unread_.erase(0, end + 2);
      return line;
    }
    if (unread_.size() > kMaxSyncLineBytes) {
      return fail(ErrorCode::kIo, "the source does not speak Redis' replication protocol");
    }
    if (const auto received = on_progress(0, 0).and_then([this] { return receive_more(); });
        !received) {
      return std::unexpected(received.error());
    }
  }
}

// Returns the reply to PSYNC. Servers refuse the options that they lack, which is harmless. Valkey
// sends its own RDB version only to a replica that names a release.
Result<Bytes> ReplicaLink::request_sync(bool with_stream, ByteView id, ByteView offset,
                                        const OnProgress& on_progress) {
  return ask({"REPLCONF", "capa", "eof", "capa", "psync2"})
      .and_then([&](const auto&) { return ask({"REPLCONF", "version", "9.0.0"}); })
      .and_then([&](const auto&) { return ask({"REPLCONF", "rdb-only", with_stream ? "0" : "1"}); })
      .and_then([&](const auto&) { return send({"PSYNC", id, offset}); })
      .and_then([&] { return read_line(on_progress); });
}

// "+FULLRESYNC id offset"
Result<Snapshot> ReplicaLink::accept_full_sync(ByteView reply, const OnProgress& on_progress) {
  constexpr ByteView kFullSync = "+FULLRESYNC ";
  const auto space = reply.rfind(' ');
  const auto offset = parse_number<std::uint64_t>(reply.substr(space + 1));
  if (!reply.starts_with(kFullSync) || space <= kFullSync.size() || !offset) {
    return refusal("PSYNC", reply.substr(reply.starts_with('-') ? 1 : 0));
  }
  start_ = {std::string(reply.substr(kFullSync.size(), space - kFullSync.size())), *offset};
  return receive_snapshot("PSYNC", on_progress);
}

// The header has the size, or the delimiter that follows the snapshot.
Result<Snapshot> ReplicaLink::receive_snapshot(ByteView command, const OnProgress& on_progress) {
  return read_line(on_progress).and_then([&](ByteView header) -> Result<Snapshot> {
    const auto delimiter = header.starts_with("$EOF:") ? header.substr(5) : ByteView();
    const auto size =
        header.starts_with('$') ? parse_number<std::uint64_t>(header.substr(1)) : std::nullopt;
    if (!size && delimiter.size() != rdb::kDelimiterBytes) {
      return refusal(command, header.substr(header.starts_with('-') ? 1 : 0));
    }
    return TempFile::create().and_then([&](TempFile file) {
      return download(delimiter, size.value_or(0), file, on_progress).and_then([&file] {
        return Snapshot::map(file.descriptor());
      });
    });
  });
}

// Reads up to the delimiter, or that size if there is none.
Result<void> ReplicaLink::download(ByteView delimiter, std::uint64_t size, TempFile& file,
                                   const OnProgress& on_progress) {
  for (std::uint64_t done = 0;;) {
    const auto end = delimiter.empty() ? size - done : unread_.find(delimiter);
    const bool complete = end <= unread_.size();
    const auto count = complete ? end : unread_.size() - std::min(unread_.size(), delimiter.size());
    if (auto written = file.append(ByteView(unread_).substr(0, count)); !written) {
      return written;
    }
    unread_.erase(0, count + (complete ? delimiter.size() : 0));
    if (complete) {
      return {};
    }
    done += count;
    if (const auto received = on_progress(done, size).and_then([this] { return receive_more(); });
        !received) {
      return fail(ErrorCode::kIo, "{}, after {} of the snapshot", received.error().detail,
                  size_text(done));
    }
  }
}

Result<Snapshot> ReplicaLink::fetch_snapshot(bool with_stream, const OnProgress& on_progress) {
  return request_sync(with_stream, "?", "-1", on_progress).and_then([&](const Bytes& reply) {
    return accept_full_sync(reply, on_progress);
  });
}

// After a failover, the new primary replies "+CONTINUE id" with its own ID.
Result<std::optional<Snapshot>> ReplicaLink::resume(const Position& position,
                                                    const OnProgress& on_progress) {
  constexpr ByteView kContinue = "+CONTINUE";
  return request_sync(true, position.id, std::to_string(position.offset + 1), on_progress)
      .and_then([&](const Bytes& reply) -> Result<std::optional<Snapshot>> {
        if (!reply.starts_with(kContinue)) {
          return accept_full_sync(reply, on_progress).transform([](Snapshot snapshot) {
            return std::optional(std::move(snapshot));
          });
        }
        start_ = {reply == kContinue ? position.id : reply.substr(kContinue.size() + 1),
                  position.offset};
        return std::nullopt;
      });
}

Result<Snapshot> ReplicaLink::fetch_export(const std::vector<std::string>& mappings,
                                           const OnProgress& on_progress) {
  const auto configure = [this](ByteView option, ByteView value, ByteView shown_as) {
    return ask({"REPLCONF", option, value}).and_then([&](const wire::Reply& reply) {
      return reply.is_error() ? refusal(shown_as, reply.text) : Result<void>();
    });
  };
  auto configured = configure("rdb-only", "1", "REPLCONF").and_then([&] {
    return configure("capa", rdb::kOmissionsCapability, "REPLCONF");
  });
  for (const auto& mapping : mappings) {
    configured = configured.and_then([&] { return configure("map-db", mapping, "--map-db"); });
  }
  return configured.and_then([this] { return send({"SYNC"}); }).and_then([&] {
    return receive_snapshot("SYNC", on_progress);
  });
}

}  // namespace kvorum::app::importer
