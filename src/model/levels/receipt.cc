#include "model/levels/receipt.h"

#include <fmt/compile.h>

#include "model/reply.h"

namespace kvorum {
namespace {

const char* yes_no(bool yes) { return yes ? "yes" : "no"; }

const char* durability_of(const Receipt& receipt) {
  if (receipt.leaderless ? !receipt.wrote : receipt.path == Path::kNone) {
    return "none";
  }
  if (!receipt.durable) {
    return "memory";
  }
  // A stand-in keeps it in memory.
  const bool many = !receipt.leaderless || (receipt.replicas > 1 && !receipt.stand_ins);
  return many ? "disk-quorum" : "disk-one";
}

std::string age_of(const Receipt& receipt) {
  return receipt.age_ms >= 0            ? fmt::format("{}ms", receipt.age_ms)
         : receipt.path == Path::kLocal ? "unknown"
                                        : "0ms";
}

}  // namespace

std::string to_string(const Dot& dot) {
  return fmt::format("n{}:{:016x}:{}", dot.replica.node.value(), dot.replica.incarnation.value(),
                     dot.counter);
}

const Receipt kEmptyReceipt{};

std::string version_text(const Receipt& receipt) {
  if (receipt.leaderless) {
    return receipt.dot.counter != 0 ? to_string(receipt.dot) : std::string();
  }
  return receipt.version.packed != 0 ? std::to_string(receipt.version.packed) : std::string();
}

boost::container::small_vector<ReceiptField, 18> fields_of(const Receipt& receipt,
                                                           const Marks& marks) {
  boost::container::small_vector<ReceiptField, 18> fields;
  const auto text = [&fields](const char* name, ByteView value) {
    fields.push_back({name, std::nullopt, std::string(value)});
  };
  const auto number = [&fields](const char* name, std::uint64_t value) {
    fields.push_back({name, static_cast<std::int64_t>(value), {}});
  };
  text("asked", to_string(receipt.asked));
  text("met", receipt.path == Path::kNone ? "none" : to_string(receipt.met));
  text("path", to_string(receipt.path));
  number("node", receipt.node.value());
  if (receipt.leaderless) {
    const auto version = version_text(receipt);
    number("coordinator", receipt.coordinator.value());
    number("partition", receipt.partition.value());
    text("version", version.empty() ? "none" : version);
    text("context", marks.context);
    number("siblings", receipt.siblings);
    number("replicas", receipt.replicas);
    text("stand-ins", yes_no(receipt.stand_ins));
    text("refilling", yes_no(receipt.refilling));
    text("durability", durability_of(receipt));
    if (receipt.decided_locally) {
      text("conditions", "local");
    }
  } else {
    if (receipt.coordinator && receipt.coordinator != receipt.node) {
      number("forwarded-to", receipt.coordinator.value());
    }
    number("partition", receipt.partition.value());
    number("term", receipt.term.value());
    number("index", receipt.index.value());
    number("version", receipt.version.packed);
    number("replicas", receipt.replicas);
    text("age", age_of(receipt));
    text("durability", durability_of(receipt));
    text("request", receipt.seq == 0
                        ? "none"
                        : fmt::format(FMT_COMPILE("{:016x}:{}"), receipt.client, receipt.seq));
  }
  if (receipt.divided) {
    text("scope", "partition");
  }
  if (receipt.tag != 0) {
    number("tag", receipt.tag);
  }
  text("outcome", receipt.outcome == Outcome::kDefinite ? "definite" : "unknown");
  if (!marks.token.empty()) {
    text("waited-for", marks.waited_for.empty() ? "none" : marks.waited_for);
    text("session", marks.token);
  }
  text("source", to_string(receipt.source));
  return fields;
}

void ReplyWriter::receipt(const Receipt& receipt, const Marks& marks) {
  const auto fields = fields_of(receipt, marks);
  map(fields.size());
  for (const auto& [name, number, text] : fields) {
    bulk(name);
    number ? integer(*number) : bulk(text);
  }
}

}  // namespace kvorum
