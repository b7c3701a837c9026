#include "core/values/java_pattern.hpp"

#include <fmt/format.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include <array>
#include <cstdint>
#include <new>
#include <utility>
#include <vector>

#include "core/values/pattern/java_pattern_syntax.hpp"

namespace moldau::values {
namespace {

/// About ten milliseconds of backtracking. Patterns that users mean need a few thousand steps for a name.
constexpr std::uint32_t match_steps_max = 1'000'000;
constexpr std::uint32_t match_memory_kib_max = 16 * 1024;

template <auto Free>
struct pcre2_deleter {
  void operator()(auto* pointer) const { Free(pointer); }
};
using match_pointer = std::unique_ptr<pcre2_match_data, pcre2_deleter<pcre2_match_data_free>>;

PCRE2_SPTR code_units(std::string_view text) {
  return reinterpret_cast<PCRE2_SPTR>(text.empty() ? "" : text.data());
}

std::string pcre2_message(int code) {
  std::array<char, 256> message{};
  pcre2_get_error_message(code, reinterpret_cast<PCRE2_UCHAR*>(message.data()), message.size());
  return message.data();
}

}  // namespace

struct java_pattern::compiled {
  std::string text;
  std::unique_ptr<pcre2_code, pcre2_deleter<pcre2_code_free>> code;
  std::unique_ptr<pcre2_match_context, pcre2_deleter<pcre2_match_context_free>> limits;
  std::uint32_t group_count = 0;

  /// Returns null if there is no match.
  [[nodiscard]] result<match_pointer> match(std::string_view subject, std::uint32_t options,
                                            std::size_t start = 0) const {
    match_pointer found(pcre2_match_data_create_from_pattern(code.get(), nullptr));
    if (!found) throw std::bad_alloc();
    const int outcome =
        pcre2_match(code.get(), code_units(subject), subject.size(), start, options, found.get(), limits.get());
    if (outcome == PCRE2_ERROR_NOMATCH) return match_pointer();
    if (outcome >= 0) return found;
    return match_failure(subject, outcome);
  }

  /// Follows all alternatives at once, which is slower for usual patterns and never exponential.
  [[nodiscard]] result<bool> matches_without_backtracking(std::string_view subject) const {
    constexpr std::size_t workspace_size = 256 * 1024;
    std::vector<int> workspace(workspace_size);
    const match_pointer found(pcre2_match_data_create(1, nullptr));
    if (!found) throw std::bad_alloc();
    const int outcome = pcre2_dfa_match(code.get(), code_units(subject), subject.size(), 0, PCRE2_ANCHORED, found.get(),
                                        limits.get(), workspace.data(), workspace.size());
    if (outcome == PCRE2_ERROR_NOMATCH) return false;
    // The longest match comes first.
    if (outcome >= 0) return pcre2_get_ovector_pointer(found.get())[1] == subject.size();
    return match_failure(subject, outcome);
  }

  [[nodiscard]] std::unexpected<error> match_failure(std::string_view subject, int outcome) const {
    return fail(errc::invalid_argument, fmt::format("the regular expression '{}' can't be matched against '{}': {}",
                                                    text, subject.substr(0, 300), pcre2_message(outcome)));
  }

  /// Reads the group reference that follows a '$', and returns the group's number.
  [[nodiscard]] result<std::size_t> take_group_reference(std::string_view& rest) const {
    if (const std::size_t end = rest.find('}'); rest.starts_with('{') && end != std::string_view::npos) {
      const std::string name(rest.substr(1, end - 1));
      const int group = pcre2_substring_number_from_name(code.get(), reinterpret_cast<PCRE2_SPTR>(name.c_str()));
      if (group < 0) return fail(errc::invalid_argument, fmt::format("'{}' has no group named '{}'", text, name));
      rest.remove_prefix(end + 1);
      return static_cast<std::size_t>(group);
    }
    const auto has_digit = [&] { return !rest.empty() && rest.front() >= '0' && rest.front() <= '9'; };
    if (!has_digit()) {
      return fail(errc::invalid_argument, "'$' in a replacement must be followed by a group's number or {name}");
    }
    // The first digit always counts, and further ones as long as they name a group.
    std::size_t group = 0;
    do {
      group = group * 10 + static_cast<std::size_t>(rest.front() - '0');
      rest.remove_prefix(1);
    } while (has_digit() && group * 10 + static_cast<std::size_t>(rest.front() - '0') <= group_count);
    if (group > group_count) return fail(errc::invalid_argument, fmt::format("'{}' has no group {}", text, group));
    return group;
  }

  /// `bounds` are those of a match's groups in `subject`.
  [[nodiscard]] result<void> append_replacement(std::string& out, std::string_view subject, const PCRE2_SIZE* bounds,
                                                std::string_view replacement) const {
    while (!replacement.empty()) {
      const char letter = replacement.front();
      replacement.remove_prefix(1);
      if (letter == '$') {
        MOLDAU_TRY_ASSIGN(const std::size_t group, take_group_reference(replacement));
        const PCRE2_SIZE from = bounds[2 * group];
        if (from != PCRE2_UNSET) out += subject.substr(from, bounds[2 * group + 1] - from);
      } else if (letter != '\\') {
        out += letter;
      } else if (replacement.empty()) {
        return fail(errc::invalid_argument, "a replacement ends with a backslash");
      } else {
        out += replacement.front();
        replacement.remove_prefix(1);
      }
    }
    return {};
  }
};

result<java_pattern> java_pattern::compile(std::string_view pattern) {
  const auto refuse = [&](std::string_view why) {
    return fail(errc::invalid_argument,
                fmt::format("'{}' isn't a regular expression: {}", pattern.substr(0, 300), why));
  };
  const auto translated = translate_java_pattern(pattern);
  if (!translated) return refuse(translated.error().message);

  const std::unique_ptr<pcre2_compile_context, pcre2_deleter<pcre2_compile_context_free>> context(
      pcre2_compile_context_create(nullptr));
  auto made = std::make_shared<compiled>();
  made->limits.reset(pcre2_match_context_create(nullptr));
  if (!context || !made->limits) throw std::bad_alloc();
  pcre2_set_newline(context.get(), translated->has_unix_lines ? PCRE2_NEWLINE_LF : PCRE2_NEWLINE_ANY);
  pcre2_set_match_limit(made->limits.get(), match_steps_max);
  pcre2_set_heap_limit(made->limits.get(), match_memory_kib_max);

  int failure = 0;
  PCRE2_SIZE position = 0;
  made->code.reset(pcre2_compile(code_units(translated->text), translated->text.size(),
                                 PCRE2_UTF | (translated->has_unicode_classes ? PCRE2_UCP : 0U), &failure, &position,
                                 context.get()));
  if (!made->code) return refuse(pcre2_message(failure));
  pcre2_pattern_info(made->code.get(), PCRE2_INFO_CAPTURECOUNT, &made->group_count);
  made->text = pattern;
  java_pattern out;
  out.compiled_ = std::move(made);
  return out;
}

result<java_pattern> java_pattern::compile_for_topics(std::string_view pattern) {
  MOLDAU_TRY_ASSIGN(java_pattern out, compile(pattern));
  std::uint32_t highest_reference = 0;
  pcre2_pattern_info(out.compiled_->code.get(), PCRE2_INFO_BACKREFMAX, &highest_reference);
  if (highest_reference > 0) {
    return fail(errc::invalid_argument,
                fmt::format("'{}' has a back-reference, which topic patterns don't support", pattern.substr(0, 300)));
  }
  out.is_for_topics_ = true;
  return out;
}

result<bool> java_pattern::matches(std::string_view text) const {
  if (!compiled_) return false;
  const result<match_pointer> found = compiled_->match(text, PCRE2_ANCHORED | PCRE2_ENDANCHORED);
  if (found) return *found != nullptr;
  if (is_for_topics_) return compiled_->matches_without_backtracking(text);
  return std::unexpected(found.error());
}

result<std::string> java_pattern::replace_first(std::string_view text, std::string_view replacement) const {
  if (!compiled_) return std::string(text);
  MOLDAU_TRY_ASSIGN(const match_pointer found, compiled_->match(text, 0));
  if (!found) return std::string(text);
  const PCRE2_SIZE* const bounds = pcre2_get_ovector_pointer(found.get());
  std::string out(text.substr(0, bounds[0]));
  MOLDAU_TRY(compiled_->append_replacement(out, text, bounds, replacement));
  out += text.substr(bounds[1]);
  return out;
}

result<std::string> java_pattern::replace_all(std::string_view text, std::string_view replacement) const {
  std::string out;
  std::size_t copied = 0;
  for (std::size_t start = 0; compiled_ && start <= text.size();) {
    MOLDAU_TRY_ASSIGN(const match_pointer found, compiled_->match(text, 0, start));
    if (!found) break;
    const PCRE2_SIZE* const bounds = pcre2_get_ovector_pointer(found.get());
    out += text.substr(copied, bounds[0] - copied);
    MOLDAU_TRY(compiled_->append_replacement(out, text, bounds, replacement));
    start = copied = bounds[1];
    if (bounds[0] != bounds[1]) continue;
    // After an empty match, the search resumes at the next character.
    ++start;
    while (start < text.size() && (static_cast<unsigned char>(text[start]) & 0xc0U) == 0x80U) ++start;
  }
  out += text.substr(copied);
  return out;
}

std::string_view java_pattern::text() const {
  return compiled_ ? std::string_view(compiled_->text) : std::string_view();
}

std::string check_java_pattern(std::string_view pattern) {
  const auto compiled = java_pattern::compile(pattern);
  return compiled ? std::string() : compiled.error().message;
}

}  // namespace moldau::values
