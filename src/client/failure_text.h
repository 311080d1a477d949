// The causes of failed connections, in terms of what the user can change.
#pragma once

#include <boost/system/error_code.hpp>
#include <string>

#include "base/bytes.h"

namespace kvorum::client {

// Of a connect, TLS handshake, read or write.
std::string explain_failure(const boost::system::error_code& error, ByteView host);
// Whether the node ended the TLS handshake because of the client's certificate. In TLS 1.3 the
// client learns that at its first read.
bool is_certificate_refusal(const boost::system::error_code& error);
// Of an X509_V_ERR_* result for a node's certificate.
std::string explain_verification(long result, ByteView host, ByteView ca_file);

}  // namespace kvorum::client
