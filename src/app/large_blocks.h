// How memory for large blocks is had from the system.
#pragma once

namespace kvorum::app {

// Once, at start. A value of 16 MB passes through several buffers, and in pages of 4 kB, given back
// after each use, most of a node's time for it went into page faults. So blocks of 1 MB and more
// (oversize_threshold, main.cc) get huge pages and stay for a while. For small ones those would
// take 15 to 20 % more memory. The smaller blocks that the calling thread allocates stay for a
// while too. Nothing is done where the allocator is another one.
void prepare_large_blocks();

// Trades that speed for memory, or back: free ranges of 1 MB are returned at once, and new blocks
// get no huge pages, which reach beyond a block's ends. For one thread at a time.
void economize_large_blocks(bool on);

}  // namespace kvorum::app
