// kvorum server ID: a course server, which finds its node and its peers from the id alone.
#pragma once

#include <cstdint>
#include <string>

#include "app/common/config/environment.h"
#include "app/server/links_start.h"

namespace kvorum::app {

struct CourseArguments {
  std::uint32_t id = 0;
  std::string links;  // empty: the default servers
  std::optional<Duration> links_unit;
  std::string data;
};

// Adds the settings that follow from the file and from an existing data directory to `environment`.
Result<LinksStart> prepare_course_start(const CourseArguments& arguments, Environment& environment);

}  // namespace kvorum::app
