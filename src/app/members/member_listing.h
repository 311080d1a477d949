// The output of `kvorum members`.
#pragma once

#include "app/common/admin/admin.h"

namespace kvorum::app {

// Both add the cluster's health, unless the user may not run INFO.
void print_members(const Admin& admin, const MemberTable& table);
void print_members_json(const Admin& admin, const MemberTable& table);

}  // namespace kvorum::app
