// Any file gives keys and certificates or a sentence, never a crash. The JKS parser also runs without its integrity
// check, which a fuzzer can't satisfy.

#include <cstdint>
#include <string_view>

#include "core/base/assert.hpp"
#include "core/security/tls/certificate.hpp"
#include "core/security/tls/jks.hpp"
#include "core/security/tls/key_store.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  namespace tls = moldau::security::tls;
  const moldau::bytes_view file(reinterpret_cast<const std::byte*>(data), size);
  if (const auto entries = tls::jks::parse(file, "")) {
    for (const moldau::bytes_view key : entries->keys) {
      MOLDAU_ASSERT(key.empty() || key.data() + key.size() <= file.data() + size);
      (void)tls::jks::decrypt_key(key, "key-secret");
    }
  }
  // PKCS12 is OpenSSL's to parse, and takes as long as its iteration counts say.
  if (size > 0 && data[0] == 0x30) return 0;
  const auto store = tls::read_key_store(file, {});
  MOLDAU_ASSERT(store || !store.error().message.empty());
  if (store) {
    for (const auto& certificate : store->certificates) (void)tls::describe(certificate.get());
  }
  return 0;
}
