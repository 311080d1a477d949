#include "sim/invariants/generations.h"

#include <variant>

#include "kv/machine/machine.h"

namespace kvorum::sim {
namespace {

std::optional<Bytes> durable_record(const Server& server, PartitionId id) {
  return server.store().durable().partition_record(id).value();
}

bool names_generation(const std::optional<Bytes>& bytes, Generation generation) {
  const auto record = kv::Machine::decode(bytes.value_or(Bytes()));
  return record && record->generation == generation;
}

bool matches_its_digest(const Server& server, PartitionId id) {
  const auto record = kv::Machine::decode(durable_record(server, id).value_or(Bytes()));
  return !record || !record->digest || durable_digests(server, id).has_value();
}

}  // namespace

std::optional<kv::DigestParts> durable_digests(const Server& server, PartitionId id) {
  const auto record = kv::Machine::decode(durable_record(server, id).value_or(Bytes()));
  if (!record) {
    return std::nullopt;
  }
  kv::StoredDigest digest;
  for (auto rows = server.store().durable().rows(id, record->generation); rows->valid();
       rows->next()) {
    if (!digest.add(rows->key(), rows->value())) {
      return std::nullopt;
    }
  }
  const auto parts = digest.parts(record->log_time);
  return digest.is_complete() && parts.combined() == record->digest ? std::optional(parts)
                                                                    : std::nullopt;
}

void Generations::on_start(const Server& server) {
  for (const auto& [id, copy] : std::exchange(copies_[server.id()], {})) {
    const bool is_on_disk = names_generation(durable_record(server, id), copy.generation);
    if (!copy.is_dropped) {
      ++counts_[copy.kind() + (is_on_disk || copy.is_in_memory ? " crashed at the switch"
                                                               : " crashed before the switch")];
    }
  }
}

void Generations::on_write(const Server& server, const store::Operation& operation) {
  auto& copies = copies_[server.id()];
  if (const auto* rows = std::get_if<store::ChangeRows>(&operation);
      rows != nullptr && rows->staging == store::Staging::kFirst) {
    const auto* const machine = server.node().machine(rows->partition);
    copies[rows->partition] = {.generation = rows->generation,
                               .is_rewrite = machine != nullptr && machine->is_rewriting(),
                               .record = durable_record(server, rows->partition)};
  } else if (const auto* drop = std::get_if<store::DropGeneration>(&operation)) {
    const auto copy = copies.find(drop->partition);
    if (copy != copies.end() && copy->second.generation == drop->generation &&
        !std::exchange(copy->second.is_dropped, true)) {
      ++counts_[copy->second.kind() + " abandoned"];
    }
  }
}

std::optional<PartitionId> Generations::check(const Server& server) {
  std::optional<PartitionId> damaged;
  auto& copies = copies_[server.id()];
  for (auto next = copies.begin(); next != copies.end();) {
    auto& [id, copy] = *next;
    const auto* const machine = server.node().machine(id);
    copy.is_in_memory |= machine != nullptr && machine->generation() == copy.generation;
    const auto earlier = std::exchange(copy.record, durable_record(server, id));
    if (copy.record != earlier && !matches_its_digest(server, id)) {
      damaged = id;
    }
    const bool has_switched = copy.is_in_memory && names_generation(copy.record, copy.generation);
    if (has_switched) {
      ++counts_[copy.kind()];
    }
    const bool is_over = has_switched || (copy.is_dropped && copy.record != earlier);
    next = is_over || machine == nullptr ? copies.erase(next) : std::next(next);
  }
  return damaged;
}

}  // namespace kvorum::sim
