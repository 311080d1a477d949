// Releases up to 0.6 have no INFO health, so the tools collect the facts from other replies.
#pragma once

#include "app/members/admin.h"
#include "model/status/health_facts.h"

namespace kvorum::app {

// Needs INFO, KV.STATUS and KV.MEMBERS.
Result<status::HealthFacts> query_legacy_facts(Admin& admin);

}  // namespace kvorum::app
