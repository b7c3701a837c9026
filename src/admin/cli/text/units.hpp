#pragma once

#include <map>
#include <string>
#include <vector>

#include "admin/cli/context.hpp"
#include "admin/operations/units.hpp"

namespace moldau::cli {

using operations::convert_units;
using operations::to_bytes_text;
using operations::to_milliseconds_text;
using operations::to_seconds_text;

/// `parse_pairs`, and then `convert_units`.
[[nodiscard]] inline result<std::map<std::string, std::string>> parse_properties_with_units(
    const std::vector<std::string>& pairs) {
  MOLDAU_TRY_ASSIGN(auto out, parse_pairs(pairs));
  convert_units(out);
  return out;
}

}  // namespace moldau::cli
