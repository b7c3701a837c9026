#include "core/values/placeholder.hpp"

#include <algorithm>

#include "core/values/base64.hpp"
#include "core/values/hex.hpp"
#include "core/values/json.hpp"

namespace moldau::values {

value_placeholder::value_placeholder(std::string_view text) : text_(text) {
  if (text.empty()) return;
  const std::string base64 = to_base64(as_bytes(text));
  std::string url_safe = base64;
  std::ranges::replace(url_safe, '+', '-');
  std::ranges::replace(url_safe, '/', '_');
  forms_ = {text_, base64, url_safe, to_hex(text), as_json()};
}

std::string value_placeholder::as_json() const {
  std::string quoted;
  append_json_string(quoted, text_);
  return "{" + quoted + ":" + quoted + "}";
}

bool value_placeholder::matches_scalar(const connect::value& one) const {
  if (one.kind() == connect::value_kind::bytes) return as_text(one.bytes()) == text_;
  return one.kind() == connect::value_kind::string && std::ranges::find(forms_, one.text()) != forms_.end();
}

bool value_placeholder::matches(const connect::value& one) const {
  using connect::value_kind;
  if (text_.empty()) return false;
  switch (one.kind()) {
    case value_kind::array:
      if (one.items().size() == 1 && matches(one.items()[0])) return true;
      return std::ranges::equal(one.items(), text_, [](const connect::value& item, char byte) {
        return item.number() == static_cast<signed char>(byte);
      });
    case value_kind::map:
      if (one.map_size() == 1 && one[text_].text() == text_) return true;
      return matches_scalar(one["wkb"]);
    case value_kind::structure:
      return matches_scalar(one["wkb"]);
    default:
      return matches_scalar(one);
  }
}

}  // namespace moldau::values
