#include "text_pattern.hpp"

#include <algorithm>

#include "core/values/unicode.hpp"
#include "moldau/connect/config.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connectors::datagen {
namespace {

constexpr int group_depth_max = 50;
constexpr char32_t first_surrogate = 0xd800;
constexpr char32_t last_surrogate = 0xdfff;

void append_character(std::string& to, char32_t code) {
  const unsigned more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  const unsigned marker = more == 0 ? 0 : 0xff80U >> more;
  to += static_cast<char>(marker | code >> (6 * more));
  for (unsigned left = more; left > 0; --left) to += static_cast<char>(0x80U | (code >> (6 * (left - 1)) & 0x3fU));
}

}  // namespace

class text_pattern::parser {
 public:
  explicit parser(std::string_view text) : rest_(text) {}

  result<text_pattern> read_all() {
    if (!connect::is_utf8(rest_)) return refuse("it isn't UTF-8");
    skip("^");
    MOLDAU_TRY_ASSIGN(text_pattern out, read_choices(0));
    if (!rest_.empty()) return refuse("a ) has no (");
    return out;
  }

 private:
  using range_list = std::vector<character_range>;

  static std::unexpected<error> refuse(std::string why) { return fail(errc::invalid_argument, std::move(why)); }

  bool skip(std::string_view prefix) {
    if (!rest_.starts_with(prefix)) return false;
    rest_.remove_prefix(prefix.size());
    return true;
  }

  char32_t take_character() {
    const std::size_t size = connect::utf8_length(rest_);
    const char32_t code = values::code_point(rest_.substr(0, size));
    rest_.remove_prefix(size);
    return code;
  }

  /// The printable ASCII characters that aren't in `excluded`.
  static range_list complement(const range_list& excluded) {
    range_list out;
    for (char32_t code = ' '; code <= '~'; ++code) {
      const auto holds_code = [&](const character_range& one) { return one.first <= code && code <= one.second; };
      if (std::ranges::none_of(excluded, holds_code)) out.emplace_back(code, code);
    }
    return out;
  }

  /// A character, or an escape that stands for one or for a class.
  result<range_list> read_characters() {
    const bool is_escaped = skip("\\");
    if (rest_.empty()) return refuse("it ends inside an escape or a class");
    const char32_t code = take_character();
    const bool is_alphanumeric = (code >= '0' && code <= '9') || ((code | 0x20U) >= 'a' && (code | 0x20U) <= 'z');
    if (!is_escaped || !is_alphanumeric) return range_list{{code, code}};
    if (code == 'n') return range_list{{'\n', '\n'}};
    if (code == 'r') return range_list{{'\r', '\r'}};
    if (code == 't') return range_list{{'\t', '\t'}};
    range_list members;
    if ((code | 0x20U) == 'd') members = {{'0', '9'}};
    if ((code | 0x20U) == 'w') members = {{'0', '9'}, {'A', 'Z'}, {'_', '_'}, {'a', 'z'}};
    if ((code | 0x20U) == 's') members = {{' ', ' '}};
    if (members.empty()) return refuse(std::string("\\") + static_cast<char>(code) + " isn't supported");
    return code < 'a' ? complement(members) : members;
  }

  result<range_list> read_class() {
    const bool is_negated = skip("^");
    range_list out;
    do {
      if (rest_.starts_with('[') || rest_.starts_with("&&")) return refuse("nested classes aren't supported");
      MOLDAU_TRY_ASSIGN(range_list next, read_characters());
      if (next.size() == 1 && next[0].first == next[0].second && !rest_.starts_with("-]") && skip("-")) {
        MOLDAU_TRY_ASSIGN(const range_list last, read_characters());
        if (last.size() != 1 || last[0].first < next[0].first) return refuse("a class has an invalid range");
        next[0].second = last[0].first;
        if (next[0].first < first_surrogate && next[0].second > last_surrogate) {
          next = {{next[0].first, first_surrogate - 1}, {last_surrogate + 1, next[0].second}};
        }
      }
      out.insert(out.end(), next.begin(), next.end());
    } while (!skip("]"));
    if (is_negated) out = complement(out);
    if (out.empty()) return refuse("a class has no printable ASCII character");
    return out;
  }

  result<text_pattern> read_atom(int depth) {
    if (skip("(")) {
      if (!skip("?:") && rest_.starts_with('?')) return refuse("only the groups (...) and (?:...) are supported");
      MOLDAU_TRY_ASSIGN(text_pattern group, read_choices(depth + 1));
      if (!skip(")")) return refuse("a ( has no )");
      return group;
    }
    if (std::string_view("*+?{").contains(rest_[0])) return refuse("a repetition has nothing to repeat");
    text_pattern out;
    if (skip(".")) {
      out.ranges_ = {{' ', '~'}};
    } else {
      MOLDAU_TRY_ASSIGN(out.ranges_, skip("[") ? read_class() : read_characters());
    }
    return out;
  }

  result<void> read_repeats(text_pattern& of) {
    std::string_view bounds = "1";
    if (skip("?")) {
      bounds = "0,1";
    } else if (skip("*")) {
      bounds = "0,";
    } else if (skip("+")) {
      bounds = "1,";
    } else if (skip("{")) {
      bounds = rest_.substr(0, rest_.find('}'));
      rest_.remove_prefix(bounds.size());
      if (!skip("}")) return refuse("a { has no }");
    } else {
      return {};
    }
    // A lazy repetition matches the same texts.
    skip("?");
    const std::size_t comma = bounds.find(',');
    const std::string_view last = comma == std::string_view::npos ? bounds : bounds.substr(comma + 1);
    of.repeats_min_ = connect::detail::parse<std::int32_t>(bounds.substr(0, comma)).value_or(-1);
    of.repeats_max_ = connect::detail::parse<std::int32_t>(last).value_or(-1);
    if (of.repeats_min_ < 0 || (!last.empty() && of.repeats_max_ < of.repeats_min_)) {
      return refuse("{" + std::string(bounds) + "} is no valid repetition");
    }
    return {};
  }

  result<text_pattern> read_choices(int depth) {
    if (depth > group_depth_max) return refuse("its groups are nested too deeply");
    text_pattern out;
    out.choices_.emplace_back();
    while (!rest_.empty() && !rest_.starts_with(')')) {
      if (rest_ == "$") {
        rest_ = {};
      } else if (skip("|")) {
        out.choices_.emplace_back();
      } else {
        MOLDAU_TRY_ASSIGN(text_pattern atom, read_atom(depth));
        MOLDAU_TRY(read_repeats(atom));
        out.choices_.back().push_back(std::move(atom));
      }
    }
    return out;
  }

  std::string_view rest_;
};

result<text_pattern> text_pattern::parse(std::string_view regex) {
  return parser(regex).read_all();
}

bool text_pattern::generate(random_source& random, std::int64_t extra_repeats, std::size_t& steps_left,
                            std::string& to) const {
  const std::int64_t most = repeats_max_ < 0 ? repeats_min_ + extra_repeats : repeats_max_;
  if (steps_left == 0) return false;
  --steps_left;
  for (std::int64_t left = random.between(repeats_min_, most); left > 0; --left) {
    if (steps_left <= ranges_.size()) return false;
    steps_left -= 1 + ranges_.size() / 16;
    if (ranges_.empty()) {
      for (const text_pattern& part : choices_[random.below(choices_.size())]) {
        if (!part.generate(random, extra_repeats, steps_left, to)) return false;
      }
      continue;
    }
    std::uint64_t count = 0;
    for (const auto& [first, last] : ranges_) count += last - first + 1;
    std::uint64_t index = random.below(count);
    for (const auto& [first, last] : ranges_) {
      if (index <= last - first) {
        append_character(to, static_cast<char32_t>(first + index));
        break;
      }
      index -= last - first + 1;
    }
  }
  return true;
}

}  // namespace moldau::connectors::datagen
