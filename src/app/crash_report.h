// Writes the version, the thread and its stack to standard error when the process crashes.
#pragma once

namespace kvorum::app {

// From now on, a fatal signal, a failed CHECK or an uncaught exception is reported, and the signal
// then ends the process. A stack overflow is reported only in the calling thread.
void report_crashes();

}  // namespace kvorum::app
