// Who numbers commands. Part of the replicated state: it decides which of them take effect, so
// every replica must hold the same, and it is on disk and in snapshots beside the rows.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/checksum.h"
#include "base/codec.h"
#include "base/ids.h"
#include "base/time.h"
#include "model/entry.h"
#include "model/reply.h"

namespace kvorum::kv {

// A node's command stream: go-back-N.
struct NodeClient {
  std::uint64_t next = 1;  // the number expected of the next command

  static std::size_t reply_bytes() { return 0; }
  void save(Bytes& out) const;
  bool load(Reader& reader);
};

// A KV.ONCE client: the replies that it may still ask for.
struct OnceClient {
  std::uint64_t mark = 0;  // it has the answers of every command below
  std::map<std::uint64_t, Bytes> replies;
  std::size_t bytes = 0;
  Bytes owner;  // the user who opened it; empty if that was before cluster version 6

  bool admits(ByteView user) const { return owner.empty() || owner == user; }
  std::size_t reply_bytes() const {
    constexpr std::size_t kNodeBytes = 80;
    return bytes + kNodeBytes * replies.size();
  }
  void raise_mark(std::uint64_t to);
  void keep(std::uint64_t seq, Bytes reply);
  // A refusal binds only the attempts that were made without knowing of it. It is kept with the
  // version of the last command that got it, which a later attempt names.
  void keep_refusal(std::uint64_t seq, ByteView reply, Version version);
  Version refusal_of(std::uint64_t seq) const;  // 0 unless a refusal is kept
  Bytes take_refusal(std::uint64_t seq);        // returns its reply
  void save(Bytes& out) const;
  bool load(Reader& reader);
};

// Clients of one kind by id, the longest idle first in line to be closed, and which of them the
// disk must hear of.
template <class Client>
class ClientTable {
  struct Slot;

 public:
  // Its destructor undoes every change made since its construction.
  class Savepoint {
   public:
    explicit Savepoint(ClientTable& table) : table_(table), removed_(table.removed_.size()) {
      table_.savepoint_ = this;
    }
    ~Savepoint() {
      table_.savepoint_ = nullptr;
      for (auto& [id, slot] : before_) {
        table_.remove(id);
        if (slot) {
          table_.idle_.insert({slot->last_use, id});
          table_.reply_bytes_ += slot->reply_bytes;
          table_.clients_.emplace(id, std::move(*slot));
        }
      }
      table_.removed_.resize(removed_);
    }
    Savepoint(const Savepoint&) = delete;
    Savepoint& operator=(const Savepoint&) = delete;

    void note(ClientId id) {
      const auto [at, is_new] = before_.try_emplace(id);
      if (const auto known = table_.clients_.find(id); is_new && known != table_.clients_.end()) {
        at->second = known->second;
      }
    }

   private:
    ClientTable& table_;
    std::size_t removed_;
    std::map<ClientId, std::optional<Slot>> before_;
  };

  Client* find(ClientId id) { return const_cast<Client*>(std::as_const(*this).find(id)); }
  const Client* find(ClientId id) const {
    const auto at = clients_.find(id);
    return at == clients_.end() ? nullptr : &at->second.client;
  }
  std::size_t size() const { return clients_.size(); }
  // The memory of all stored replies. Call recount() after changing those of a client.
  std::size_t reply_bytes() const { return reply_bytes_; }
  void recount(ClientId id) {
    if (const auto at = clients_.find(id); at != clients_.end()) {
      const auto bytes = at->second.client.reply_bytes();
      reply_bytes_ += bytes - std::exchange(at->second.reply_bytes, bytes);
    }
  }

  // The client at work at `now`: made if it is not there, and no longer idle.
  Client& touch(ClientId id, WallMs now) {
    note(id);
    const auto [at, made] = clients_.try_emplace(id);
    auto& slot = at->second;
    if (made) {
      idle_.insert({now, id});
    } else if (slot.last_use != now) {
      auto place = idle_.extract({slot.last_use, id});
      place.value().first = now;
      idle_.insert(std::move(place));
    }
    slot.last_use = now;
    slot.dirty = true;
    slot.digest.reset();
    return slot.client;
  }

  bool remove(ClientId id) {
    const auto at = clients_.find(id);
    if (at == clients_.end()) {
      return false;
    }
    note(id);
    removed_.push_back(id);
    reply_bytes_ -= at->second.reply_bytes;
    idle_.erase({at->second.last_use, id});
    clients_.erase(at);
    return true;
  }

  // Closes those idle since before `since`, the longest idle first, as long as more than `keep` are
  // open.
  void close_idle(WallMs since, std::size_t keep) {
    while (clients_.size() > keep && idle_.begin()->first < since) {
      remove(idle_.begin()->second);
    }
  }

  // What the disk does not know: gone(id), then changed(id, bytes).
  template <class Gone, class Changed>
  void take_dirty(Gone gone, Changed changed) {
    for (const auto id : std::exchange(removed_, {})) {
      gone(id);
    }
    for (auto& [id, slot] : clients_) {
      if (std::exchange(slot.dirty, false)) {
        Bytes bytes;
        put_fixed(bytes, slot.last_use.value());
        slot.client.save(bytes);
        changed(id, std::move(bytes));
      }
    }
  }
  // The disk has lost them all (their generation is dropped).
  void all_dirty() {
    removed_.clear();
    for (auto& [id, slot] : clients_) {
      slot.dirty = true;
    }
  }

  // Hashes only the clients that were touched since the last call.
  std::uint64_t digest() const {
    std::uint64_t sum = 0;
    for (const auto& [id, slot] : clients_) {
      if (!slot.digest) {
        slot.digest = checksum(slot.digest_input(id));
      }
      sum += *slot.digest;
    }
    return sum;
  }

  bool load(ClientId id, ByteView bytes) {
    Reader reader(bytes);
    Slot slot;
    slot.last_use = WallMs(reader.fixed<std::int64_t>());
    if (!slot.client.load(reader) || !reader.done()) {
      return false;
    }
    if (const auto at = clients_.find(id); at != clients_.end()) {
      reply_bytes_ -= at->second.reply_bytes;
      idle_.erase({at->second.last_use, id});
      clients_.erase(at);
    }
    idle_.insert({slot.last_use, id});
    clients_.emplace(id, std::move(slot));
    recount(id);
    return true;
  }

 private:
  friend class Scrubber;
  struct Slot {
    Client client;
    WallMs last_use;
    std::size_t reply_bytes = 0;  // as last counted
    bool dirty = false;
    mutable std::optional<std::uint64_t> digest;

    Bytes digest_input(ClientId id) const {
      Bytes bytes;
      put_fixed(bytes, id.value());
      put_fixed(bytes, last_use.value());
      client.save(bytes);
      return bytes;
    }
  };

  void note(ClientId id) {
    if (savepoint_ != nullptr) {
      savepoint_->note(id);
    }
  }

  Savepoint* savepoint_ = nullptr;
  std::map<ClientId, Slot> clients_;
  std::set<std::pair<WallMs, ClientId>> idle_;  // by last use; by id where that is the same
  std::vector<ClientId> removed_;
  std::size_t reply_bytes_ = 0;
};

}  // namespace kvorum::kv
