#include "base/sha1.h"

#include <openssl/sha.h>

#include <array>

#include "base/check.h"
#include "base/work.h"

namespace kvorum {

// The EVP functions that replace these take longer to set up than a typical script takes to hash.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
Bytes sha1_hex(ByteView text) {
  constexpr std::size_t kPieceBytes = std::size_t{1} << 20;
  SHA_CTX hasher;
  CHECK_EQ(SHA1_Init(&hasher), 1);
  for (; text.size() > kPieceBytes; text.remove_prefix(kPieceBytes)) {
    CHECK_EQ(SHA1_Update(&hasher, text.data(), kPieceBytes), 1);
    work::charge_bytes(kPieceBytes);
  }
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  CHECK_EQ(SHA1_Update(&hasher, text.data(), text.size()), 1);
  CHECK_EQ(SHA1_Final(digest.data(), &hasher), 1);
  Bytes hex(2 * digest.size(), '0');
  auto* digit = hex.data();
  for (const auto byte : digest) {
    *digit++ = "0123456789abcdef"[byte >> 4];
    *digit++ = "0123456789abcdef"[byte & 15];
  }
  return hex;
}
#pragma GCC diagnostic pop

}  // namespace kvorum
