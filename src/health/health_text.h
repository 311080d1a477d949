// Health and events as sections of INFO, and vitals as a part of a node's report. Strings are
// percent-encoded where they would break a line, and lists are joined by "+".
#pragma once

#include <optional>
#include <string>

#include "health/health_facts.h"

namespace kvorum::status {

inline constexpr ByteView kEventsTitle = "Events";
// In that section: whether the asking user may run SLOWLOG GET.
inline constexpr ByteView kSlowLogAccessField = "slowlog_access";

Section to_section(const Health& health);
Section to_section(const RecentEvents& recent);
// Lines to append to those of a NodeSummary.
std::string encode_vitals(const NodeVitals& vitals);

// These take a whole reply of INFO. The first is empty if the reply lacks the section.
std::optional<Health> decode_health(ByteView info);
RecentEvents decode_events(ByteView info);
NodeVitals decode_vitals(ByteView summary);

}  // namespace kvorum::status
