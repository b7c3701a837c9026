#include "admin/cli/profile/same_cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <set>

#include "admin/cli/connection_advice.hpp"
#include "core/config/text.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {
namespace {

std::set<std::string> comparable_addresses(std::string_view list) {
  std::set<std::string> out;
  for (const auto part : std::views::split(list, ',')) {
    std::string address = config::upper_case(config::trimmed(std::string_view(part.begin(), part.end())));
    while (address.ends_with('/')) address.pop_back();
    if (!address.empty()) out.insert(address);
  }
  return out;
}

}  // namespace

bool share_an_address(std::string_view left, std::string_view right) {
  const std::set<std::string> others = comparable_addresses(right);
  return std::ranges::any_of(comparable_addresses(left), [&](const std::string& one) { return others.contains(one); });
}

result<void> check_same_cluster(const client::properties& login, const std::string& of_variable,
                                const std::string& of_file) {
  if (of_file.empty() || share_an_address(of_variable, of_file)) return {};
  const auto named = describe_through(login, of_file);
  const auto other = named ? describe_through(login, of_variable) : named;
  if (other && other->id == named->id) return {};
  return fail(
      errc::invalid_argument,
      fmt::format("the variable MOLDAU_BOOTSTRAP_SERVER names {}, and the file of client properties names {}, which "
                  "{} another cluster. Nothing was changed. Unset the variable, or choose with --bootstrap-server",
                  of_variable, of_file, other ? "is" : "may be"));
}

}  // namespace moldau::cli
