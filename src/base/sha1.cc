#include "base/sha1.h"

#include <openssl/evp.h>
#include <openssl/sha.h>

#include <array>
#include <memory>

#include "base/check.h"
#include "base/work.h"

namespace kvorum {

Bytes sha1_hex(ByteView text) {
  constexpr std::size_t kPieceBytes = std::size_t{1} << 20;
  static const EVP_MD* const kSha1 = EVP_MD_fetch(nullptr, "SHA1", nullptr);
  const std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> hasher(EVP_MD_CTX_new(),
                                                                  EVP_MD_CTX_free);
  CHECK(EVP_DigestInit_ex(hasher.get(), kSha1, nullptr) == 1, "OpenSSL provides no SHA-1");
  for (; text.size() > kPieceBytes; text.remove_prefix(kPieceBytes)) {
    CHECK_EQ(EVP_DigestUpdate(hasher.get(), text.data(), kPieceBytes), 1);
    work::charge_bytes(kPieceBytes);
  }
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  CHECK_EQ(EVP_DigestUpdate(hasher.get(), text.data(), text.size()), 1);
  CHECK_EQ(EVP_DigestFinal_ex(hasher.get(), digest.data(), nullptr), 1);
  Bytes hex;
  hex.reserve(2 * digest.size());
  for (const auto byte : digest) {
    hex.push_back("0123456789abcdef"[byte >> 4]);
    hex.push_back("0123456789abcdef"[byte & 15]);
  }
  return hex;
}

}  // namespace kvorum
