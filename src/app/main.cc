// kvorum: one program, several verbs.
#include <sys/stat.h>

#include "app/command_line.h"
#include "app/crash_report.h"
#include "app/large_blocks.h"

// jemalloc looks for it. A thread that only waits has an arena whose freed memory nobody would give
// back: jemalloc's own thread does, after 5 s, in which what is used again costs no page fault.
// Huge pages (thp:always) would take 15 to 20 % more memory, for a tenth of a pipelined SET's time.
extern "C" const char* malloc_conf;
const char* malloc_conf =
    "background_thread:true,max_background_threads:1,dirty_decay_ms:5000,"
    "lg_extent_max_active_fit:16,"  // a freed range is reused for blocks that are much smaller
    "oversize_threshold:1048576";   // above, blocks are large (app/large_blocks.h)

int main(int argc, char** argv) {
  ::umask(::umask(0) | S_IRWXO);  // nearly every file that it writes has keys, values or secrets
  kvorum::app::report_crashes();
  kvorum::app::prepare_large_blocks();
  return kvorum::app::run_command_line(argc, argv);
}
