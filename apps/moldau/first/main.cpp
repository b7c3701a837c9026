// The first program of `./dev up`. This file stands in for the parts that aren't built yet, and each of them says so.

#include <fmt/format.h>

#include <string>
#include <string_view>
#include <tuple>

#include "admin/cli/connection_advice.hpp"
#include "admin/cli/parser/tree.hpp"
#include "admin/cli/records/end_watch.hpp"
#include "admin/cli/records/expiry_guard.hpp"
#include "admin/cli/records/record_filter.hpp"
#include "admin/cli/records/schema_records.hpp"
#include "admin/cli/records/share_consume.hpp"
#include "admin/cli/run.hpp"
#include "apps/moldau/process.hpp"
#include "apps/moldau/start.hpp"
#include "apps/moldau/start_registry.hpp"
#include "apps/moldau/start_rest.hpp"
#include "apps/moldau/start_tiering.hpp"
#include "apps/moldau/version.hpp"

namespace moldau {
namespace {

constexpr std::string_view not_built =
    "isn't built yet: so far there are only the commands start, produce and consume. './dev up' builds the rest in the "
    "background and says when it is ready; './dev build' waits for it";

std::unexpected<error> no_registry() {
  return fail(errc::invalid_config, fmt::format("the schema registry {}", not_built));
}

int start_first_broker(const cli::start_arguments& arguments) {
#ifndef __OPTIMIZE__
  fmt::print(stderr,
             "moldau: this first broker isn't optimised, so it is slow. Before you measure it, wait until "
             "'./dev up' has switched to the optimised one\n");
#endif
  return app::start(arguments);
}

}  // namespace

namespace cli {

void tree::add_commands() {
  add_start();
  add_produce();
  add_consume();
  refusal_ = not_built;
}

std::string advice_on_connecting(const context&) {
  return "is the broker running, and is --bootstrap-server its address?";
}

/// Reading a topic's retention needs the admin client. By default, the first broker keeps expired records.
result<void> expiry_guard::check(client::producer&, std::int64_t) {
  std::ignore = std::tie(in_, is_retention_hidden_);
  return {};
}

/// The high watermarks, so that `consume -e` waits for every open transaction.
result<std::map<topic_partition, offset>> read_committed_ends(const client::client_options& cluster,
                                                              std::vector<topic_partition> partitions,
                                                              const std::stop_token& stop) {
  MOLDAU_TRY_ASSIGN(auto probe,
                    client::consumer::make({.client = cluster, .isolation = client::isolation::read_uncommitted}));
  return probe.end_offsets(std::move(partitions)).stopped_by(stop).get();
}

int consume_shared(const context&, const consume_arguments&, record_text&) {
  return report({errc::invalid_config, fmt::format("consume --share {}", not_built)});
}

result<std::unique_ptr<record_filter>> open_record_filter(const context&, const consume_arguments&) {
  return fail(errc::invalid_config, fmt::format("consume --where {}", not_built));
}

result<schema_encoder> schema_encoder::open(const context&, const std::string&, const std::string&, std::string) {
  return no_registry();
}
result<std::string> schema_encoder::encode(std::string_view) const {
  return no_registry();
}
result<schema_decoder> schema_decoder::open(const context&) {
  return no_registry();
}
result<std::optional<std::string>> schema_decoder::decode_row(const record_view&, bool, bool) {
  return no_registry();
}
result<std::string> schema_decoder::decode(bytes_view, const header_view*) {
  return no_registry();
}

}  // namespace cli

namespace app {

struct registry_port::state {};

registry_port::registry_port() = default;
registry_port::~registry_port() = default;

result<void> registry_port::configure(rt::world&, const config::broker_config& config) {
  if (config.string("moldau.schema.registry.listener").empty()) return {};
  return no_registry();
}
result<void> registry_port::start(broker::node&, const config::broker_config&) {
  return {};
}
rt::task<void> registry_port::stop() {
  co_return;
}
std::string registry_port::address() const {
  return {};
}

struct rest_port::state {};

rest_port::rest_port() = default;
rest_port::~rest_port() = default;

result<void> rest_port::configure(rt::world&, const config::broker_config& config) {
  if (config.string("moldau.rest.listener").empty()) return {};
  return fail(errc::invalid_config, fmt::format("producing over HTTP {}", not_built));
}
result<void> rest_port::start(broker::node&, registry_port&) {
  return {};
}
rt::task<void> rest_port::stop() {
  co_return;
}
std::string rest_port::address() const {
  return {};
}

result<remote_storage_maker> configure_tiering(rt::world&, const config::broker_config& config) {
  if (!config.has_tiering()) return remote_storage_maker();
  return fail(errc::invalid_config, fmt::format("tiered storage {}", not_built));
}

}  // namespace app
}  // namespace moldau

int main(int argc, char** argv) {
  moldau::app::prepare_process();
  const moldau::cli::hooks given{.start = &moldau::start_first_broker, .version = moldau::app::version()};
  return moldau::cli::run(argc, argv, given);
}
