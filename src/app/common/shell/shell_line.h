// Commands that the program prints for a person to paste into the shell that called it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace kvorum::app {

// This program as a shell in the working directory calls it: `kvorum` if that finds it, else its
// path.
std::string program_word();

// "-p PORT", behind "-h HOST " where clients need that: redis-cli and `kvorum cli` take both.
std::string address_flags(std::string_view host, std::uint16_t port);

// " --data DIR", or nothing where that is the default.
std::string data_flag(std::string_view data);

// " --tls --cacert FILE" for redis-cli, or nothing where there is none.
std::string tls_flags(std::string_view file);

}  // namespace kvorum::app
