#include "admin/mirror/site.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/config/mirror_marker.hpp"

namespace moldau::mirror {
namespace {

rt::task<result<void>> identify_sites(site* source, site& destination, bool is_plain) {
  for (site* one : {source, &destination}) {
    if (one == nullptr) continue;
    MOLDAU_CO_TRY(co_await one->identify());
    if (one->id().empty() && !is_plain)
      co_return std::unexpected(one->named({errc::unsupported_version, "it has no cluster id"}));
  }
  if (is_plain || source == nullptr || source->id() != destination.id()) co_return result<void>();
  co_return fail(errc::invalid_argument,
                 fmt::format("the source and the destination have the same cluster id, {}", source->id()));
}

}  // namespace

result<std::unique_ptr<site>> site::make(rt::world& world, client::client_options options, std::string role,
                                         bool writes) {
  std::string owner = writes ? fmt::format("{:016x}", world.random()) : "";
  if (writes) options.client_id += fmt::format("{}{}", config::mirror_client_infix, owner);
  options.world = moldau::world(world);
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(options));
  options.ignored_properties.clear();
  return std::unique_ptr<site>(new site(std::move(admin), std::make_shared<client::cluster>(world, std::move(options)),
                                        std::move(role), std::move(owner)));
}

rt::task<result<void>> site::identify() {
  const auto described = co_await client::await_on(world(), admin_.describe_cluster());
  if (!described) {
    const std::string servers = fmt::format("{}", fmt::join(cluster_->options().bootstrap_servers, ","));
    co_return std::unexpected(named({described.error().code, servers + ": " + described.error().message}));
  }
  const auto& about = *described;
  if (!id_.empty() && id_ != about.id) {
    co_return fail(errc::inconsistent_cluster_id,
                   fmt::format("{} was the cluster {}, and is now the cluster {}", role_, id_, about.id));
  }
  id_ = about.id;
  broker_count_ = about.nodes.size();
  co_return result<void>();
}

void site::close() {
  admin_.close().then([](const result<void>&) {});
  cluster_->close();
}

rt::task<result<void>> with_sites(rt::world& world, site_options options,
                                  std::function<rt::task<result<void>>(site*, site&)> work) {
  MOLDAU_CO_TRY_ASSIGN(const auto destination,
                       site::make(world, options.destination, "the destination", !options.is_plain));
  std::unique_ptr<site> source;
  if (options.source) {
    MOLDAU_CO_TRY_ASSIGN(source, site::make(world, *options.source, "the source", false));
  }
  auto done = co_await identify_sites(source.get(), *destination, options.is_plain);
  if (done) done = co_await work(source.get(), *destination);
  // The last response may have resumed this task from inside a connection.
  co_await world.sleep_for({});
  if (source != nullptr) source->close();
  destination->close();
  co_return done;
}

}  // namespace moldau::mirror
