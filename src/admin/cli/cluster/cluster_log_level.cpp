#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "admin/cli/cluster/cluster_commands.hpp"
#include "admin/cli/cluster/cluster_state.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "core/config/text.hpp"
#include "core/values/letter_case.hpp"

namespace moldau::cli {
namespace {

/// Sets the level unless `wanted` is empty, and returns the one in effect.
result<std::string> exchange_log_level(client::admin& admin, broker_id broker, const std::string& wanted) {
  const client::config_resource loggers{client::resource_type::broker_logger, std::to_string(broker.value())};
  if (!wanted.empty()) {
    const std::vector<client::config_change> changes{{.name = "root", .value = config::upper_case(wanted)}};
    MOLDAU_TRY_ASSIGN(auto done, admin.alter_configs({{loggers, changes}}).get());
    MOLDAU_TRY(done[loggers]);
  }
  MOLDAU_TRY_ASSIGN(auto described, admin.describe_configs({loggers}).get());
  MOLDAU_TRY(described[loggers]);
  for (const client::config_entry& one : *described[loggers]) {
    if (one.name != "root" || !one.value) continue;
    return values::lower_case(*one.value);
  }
  return fail(errc::not_found, "it has no root logger");
}

}  // namespace

int cluster_log_level(const context& in, const cluster_arguments& told) {
  auto admin = connect_to_cluster(in);
  if (!admin) return report(admin.error());
  const auto brokers = choose_brokers(*admin, told.brokers);
  if (!brokers) return report(in, brokers.error());
  int code = exit_ok;
  json shown = json::array();
  table out({"BROKER", "LEVEL"});
  for (const broker_id id : *brokers) {
    const auto level = exchange_log_level(*admin, id, told.log_level);
    if (!level) code = report(level.error(), fmt::format("broker {}", id.value()));
    shown.push_back({{"broker", id.value()}, {"level", level ? json(*level) : json()}});
    out.add({std::to_string(id.value()), level.value_or("unknown")});
  }
  if (in.output == output_form::json) {
    print_json(shown);
  } else {
    fmt::print("{}", out.to_text());
  }
  return code;
}

}  // namespace moldau::cli
