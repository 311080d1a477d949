#include "app/server/process_figures.h"

#include <sys/resource.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>

namespace kvorum::app {
namespace {

Duration duration_of(const timeval& time) {
  return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
}

}  // namespace

node::ProcessFigures process_figures(std::int64_t start_seconds, const std::string& data) {
  node::ProcessFigures figures;
  figures.id = getpid();
  figures.start_seconds = start_seconds;
  rusage usage{};
  if (getrusage(RUSAGE_SELF, &usage) == 0) {  // of all threads
    figures.cpu_user = duration_of(usage.ru_utime);
    figures.cpu_system = duration_of(usage.ru_stime);
    figures.peak_resident_bytes = static_cast<std::uint64_t>(usage.ru_maxrss) * 1024;
  }
  const auto resources = resource_usage(data);
  figures.resident_bytes = resources.memory_resident.value_or(0);
  figures.free_bytes = resources.disk_free;
  return figures;
}

status::ResourceUsage resource_usage(const std::string& data) {
  status::ResourceUsage usage;
  if (rusage times{}; getrusage(RUSAGE_SELF, &times) == 0) {
    usage.cpu_usec =
        (duration_of(times.ru_utime) + duration_of(times.ru_stime)) / std::chrono::microseconds(1);
  }
  std::ifstream statm("/proc/self/statm");
  std::uint64_t total_pages = 0;
  std::uint64_t resident_pages = 0;
  if (statm >> total_pages >> resident_pages) {
    usage.memory_resident = resident_pages * static_cast<std::uint64_t>(sysconf(_SC_PAGESIZE));
  }
  if (!data.empty()) {
    std::error_code failed;
    const auto space = std::filesystem::space(data, failed);
    if (!failed && space.capacity > 0) {  // some file systems have no size
      usage.disk_free = space.available;
      usage.disk_total = space.capacity;
    }
  }
  return usage;
}

}  // namespace kvorum::app
