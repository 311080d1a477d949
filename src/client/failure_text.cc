#include "client/failure_text.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <boost/asio/error.hpp>
#include <boost/asio/ssl/error.hpp>

#include "base/address.h"

namespace kvorum::client {
namespace {

int tls_reason(const boost::system::error_code& error) {
  return error.category() == boost::asio::error::get_ssl_category()
             ? ERR_GET_REASON(static_cast<unsigned long>(error.value()))
             : 0;
}

const char* certificate_refusal(const boost::system::error_code& error) {
  switch (tls_reason(error)) {
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return "the node requires a client certificate; set KVORUM_CERT";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
      return "the node does not trust the CA of the client certificate";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
      return "the client certificate has expired";
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
      return "the client certificate does not allow client authentication";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
      return "the node refused the client certificate; its log has the reason";
    default:
      return nullptr;
  }
}

}  // namespace

std::string explain_failure(const boost::system::error_code& error, ByteView host) {
  if (const auto* refusal = certificate_refusal(error)) {
    return refusal;
  }
  if (tls_reason(error) == SSL_R_WRONG_VERSION_NUMBER ||
      tls_reason(error) == SSL_R_PACKET_LENGTH_TOO_LONG) {
    return "that port does not use TLS";
  }
  if (error == boost::asio::error::eof || error == boost::asio::ssl::error::stream_truncated) {
    return "the node closed the connection";
  }
  return error.message() +
         (error == boost::asio::error::connection_refused ? refused_connection_hint(host) : "");
}

bool is_certificate_refusal(const boost::system::error_code& error) {
  return certificate_refusal(error) != nullptr;
}

std::string explain_verification(long result, ByteView host, ByteView ca_file) {
  switch (result) {
    case X509_V_ERR_UNSPECIFIED:  // Asio's check of the name sets no result of its own
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return fmt::format("it is not valid for '{}'; connect to a name or address that it lists",
                         host);
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return fmt::format("it was not issued by a CA in {}",
                         ca_file.empty() ? ByteView("the system's trust store") : ca_file);
    default:
      return X509_verify_cert_error_string(result);
  }
}

}  // namespace kvorum::client
