#include "admin/cli/records/retention_warning.hpp"

#include <fmt/format.h>

#include <utility>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "connect/retention.hpp"
#include "moldau/client/admin.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::cli {
namespace {

result<std::int64_t> read_retention_ms(const context& in, const std::string& topic) {
  MOLDAU_TRY_ASSIGN(const auto properties, in.client_properties());
  MOLDAU_TRY_ASSIGN(auto options, client::producer_options::from_properties(properties));
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options.client)));
  const client::config_resource resource{.name = topic};
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_configs({resource}).get());
  MOLDAU_TRY_ASSIGN(const auto entries, described.at(resource));
  return connect::retention_by_timestamp_ms(entries);
}

}  // namespace

void warn_if_expired(const context& in, const std::string& topic, std::int64_t timestamp_ms) {
  const std::int64_t age_ms = io::wall_ms() - timestamp_ms;
  if (age_ms < connect::old_record_age_ms) return;
  const std::int64_t retention_ms = read_retention_ms(in, topic).value_or(-1);
  if (retention_ms < 0 || age_ms <= retention_ms) return;
  io::note(
      fmt::format("some records are already older than the retention of '{0}', so the brokers may delete them within "
                  "minutes. To keep them, run 'moldau config set topic {0} retention.ms=-1'",
                  topic));
}

}  // namespace moldau::cli
