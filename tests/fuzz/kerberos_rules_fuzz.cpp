// A line of Kerberos name rules, and a line with a principal: they are refused, or give a name that is fit for an ACL.

#include <string_view>

#include "fuzz.hpp"
#include "server/broker/authentication/kerberos_rules.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto rules = moldau::broker::kerberos_rules::parse(text.substr(0, text.find('\n')));
  if (!rules) return 0;
  for (const std::string_view principal : {text.substr(text.find('\n') + 1), {"a@HOME"}, {"a/b.c@OTHER"}}) {
    const auto user = rules->user_of(principal, "HOME");
    MOLDAU_ASSERT(!user || (!user->empty() && !user->contains('/') && !user->contains('@')));
  }
  return 0;
}
