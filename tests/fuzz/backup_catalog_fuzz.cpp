// A backup's catalog: one that decodes can be written again unchanged, and a restore can plan its groups' offsets. The
// input is the line of JSON; the checksum is added here, because a fuzzer doesn't find it.

#include <string>

#include "admin/backup/catalog.hpp"
#include "admin/backup/restore_groups.hpp"
#include "core/bytes/crc32c.hpp"
#include "fuzz.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace moldau;  // NOLINT: this is all about it
  const auto input = fuzz::input(data, size).rest();
  const std::string_view text = as_text(input);
  static_cast<void>(backup::catalog::decode(text));

  const std::string body = std::string(text.substr(0, text.find('\n'))) + "\n";
  const auto first =
      backup::catalog::decode(body + "{\"crc32c\":" + std::to_string(bytes::crc32c(as_bytes(body))) + "}\n");
  if (!first) return 0;
  const std::string written = first->encode();
  const auto again = backup::catalog::decode(written);
  // A quota may be NaN, which equals nothing.
  MOLDAU_ASSERT(again && again->encode() == written && again->topics == first->topics &&
                again->groups == first->groups);
  for (const auto& [name, group] : first->groups) {
    const auto planned = backup::plan_offsets(*first, group);
    for (const auto& [at, position] : group.offsets) MOLDAU_ASSERT(planned.contains(at));
    for (const auto& [at, position] : planned)
      MOLDAU_ASSERT(position.offset >= first->partition(at).start && position.offset <= first->partition(at).end);
  }
  return 0;
}
