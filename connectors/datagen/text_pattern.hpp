#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"
#include "random.hpp"

namespace moldau::connectors::datagen {

/// Makes random texts that match a regular expression: characters, classes, groups, alternatives and repetitions.
class text_pattern {
 public:
  /// Errors: `invalid_argument` for other syntax, such as back-references and look-arounds.
  [[nodiscard]] static result<text_pattern> parse(std::string_view regex);

  /// Appends a match, in which `*`, `+` and `{n,}` repeat at most `extra_repeats` times more than they must.
  /// Takes one of `steps_left` for each part, and returns false if they run out.
  [[nodiscard]] bool generate(random_source& random, std::int64_t extra_repeats, std::size_t& steps_left,
                              std::string& to) const;

 private:
  class parser;
  using character_range = std::pair<char32_t, char32_t>;

  /// One of `ranges`, or else one of `choices`, each of which is a sequence.
  std::vector<character_range> ranges_;
  std::vector<std::vector<text_pattern>> choices_;
  std::int64_t repeats_min_ = 1;
  /// -1: no limit.
  std::int64_t repeats_max_ = 1;
};

}  // namespace moldau::connectors::datagen
