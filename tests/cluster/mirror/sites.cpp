#include "tests/cluster/mirror/sites.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <stdexcept>

#include "admin/mirror/blocking.hpp"
#include "server/broker/node.hpp"
#include "server/metadata/image.hpp"

namespace moldau::mirror {
namespace {

constexpr const char* site_properties = R"(
node.id={0}
process.roles=broker,controller
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://{1}:9092,CONTROLLER://{1}:9093
controller.listener.names=CONTROLLER
controller.quorum.voters={2}
log.dirs=/data
default.replication.factor={3}
min.insync.replicas={4}
offsets.topic.replication.factor={3}
offsets.topic.num.partitions=2
transaction.state.log.replication.factor={3}
transaction.state.log.min.isr={4}
transaction.state.log.num.partitions=1
share.coordinator.state.topic.num.partitions=1
replica.lag.time.max.ms=10000
auto.create.topics.enable=false
log.cleaner.backoff.ms=500
log.retention.check.interval.ms=1000
metadata.max.idle.interval.ms=0
moldau.log.journal.bytes=65536
moldau.admin.port=-1
{5})";

site_options options_of(const simulated_site* from, const simulated_site& to) {
  site_options out{.destination = {.bootstrap_servers = to.addresses}};
  if (from != nullptr) out.source = {.bootstrap_servers = from->addresses};
  return out;
}

rt::task<void> run_mirror_process(rt::world& world, site_options sites, service_options options, mirror_process& self) {
  if (options.plain) {
    sites.is_plain = true;
    options.plain->producer.client = sites.destination;
    options.plain->producer.client.world = moldau::world(world);
  }
  self.outcome = co_await with_sites(
      world, sites, [&](site* source, site& destination) { return run_service(*source, destination, options); });
}

}  // namespace

std::map<std::string, std::string> last_values(const backup::record_map& records) {
  std::map<std::string, std::string> out;
  for (const auto& [at, record] : records) {
    out.erase(record.key);
    if (record.value) out[record.key] = *record.value;
  }
  return out;
}

bool simulated_site::has_one_metadata_version() const {
  const auto version_of = [](const auto& broker) { return broker->node()->view().image->provenance.last_offset; };
  return std::ranges::all_of(
      brokers, [&](const auto& one) { return one->ready() && version_of(one) == version_of(brokers.front()); });
}

two_sites::two_sites(testing::sim::simulator& simulation, std::size_t brokers, const std::string& properties)
    : world(simulation),
      home(world.add_host("operator")),
      time{.wall_ms = [this] { return home.wall_ms(); },
           .sleep_ms = [this](std::int64_t ms) { world.run_for(std::chrono::milliseconds(ms)); },
           .simulate_until = [this](const std::function<bool()>& holds) { world.run_until(holds); }} {
  if (properties.contains("moldau.tiering.url")) tiered_store.emplace(world);
  build(east, "east", brokers, properties);
  build(west, "west", brokers, properties);
  revive(east);
  revive(west);
}

two_sites::~two_sites() {
  east.client.reset();
  west.client.reset();
  time.sleep_ms(100);
  for (const auto& host : world.hosts()) host->kill();
}

void two_sites::build(simulated_site& site, const std::string& name, std::size_t brokers,
                      const std::string& properties) {
  std::vector<std::string> voters;
  for (std::size_t i = 1; i <= brokers; ++i) voters.push_back(fmt::format("{0}@{1}-{0}:9093", i, name));
  for (std::size_t i = 1; i <= brokers; ++i) {
    const std::string host = fmt::format("{}-{}", name, i);
    site.properties.push_back(fmt::format(site_properties, i, host, fmt::join(voters, ","), brokers,
                                          std::min<std::size_t>(brokers, 2), properties));
    site.brokers.push_back(
        std::make_unique<scenarios::broker_process>(world.add_host(host, 2), site.properties.back()));
    if (tiered_store)
      site.brokers.back()->set_object_store([this](rt::world& from) { return tiered_store->connect(from); });
    site.brokers.back()->start();
    site.addresses.push_back(host + ":9092");
  }
  site.client.emplace(time,
                      client::client_options{.bootstrap_servers = site.addresses, .world = moldau::world(home.core())});
}

void two_sites::revive(simulated_site& at) {
  await("the brokers serve", [&] {
    for (const auto& one : at.brokers) {
      if (one->failure()) throw std::runtime_error(one->host().name() + " has failed: " + one->failure()->message);
      if (!one->host().running()) one->restart();
    }
    return std::ranges::all_of(at.brokers, [](const auto& one) { return one->ready(); });
  });
}

void two_sites::restart_with(simulated_site& at, std::size_t index, const std::string& properties) {
  at.brokers[index]->reconfigure(at.properties[index] += properties);
  at.brokers[index]->host().kill();
  revive(at);
}

std::function<void()> two_sites::snapshot(simulated_site& of) {
  scenarios::broker_process& broker = *of.brokers.front();
  const auto stop = [this, &broker] {
    broker.stop();
    await("the broker stops", [&] { return !broker.host().running(); });
    broker.host().disk().image().sync_all();
  };
  stop();
  const auto image = backup::copy_tree(*broker.host().disk().image().root());
  revive(of);
  return [this, &of, &broker, stop, image] {
    stop();
    *broker.host().disk().image().root() = *image;
    revive(of);
  };
}

void two_sites::await(const std::string& what, const std::function<bool()>& holds, rt::duration limit) {
  for (const rt::duration until = world.now() + limit; !holds(); time.sleep_ms(250)) {
    if (world.now() > until) throw std::runtime_error(fmt::format("not in time: {}\n{}", what, fmt::join(notes, "\n")));
  }
}

note_sink two_sites::sink() {
  return [this](const std::string& line) { notes.push_back(line); };
}

bool two_sites::has_noted(std::string_view part) const {
  return std::ranges::any_of(notes, [&](const std::string& line) { return line.contains(part); });
}

mirror_process& two_sites::start_mirror(simulated_site& from, simulated_site& to, service_options options) {
  mirror_process& process = mirrors_.emplace_back(&world.add_host(fmt::format("mirror-{}", mirrors_.size())));
  options.note = sink();
  options.commit_interval_ms = 1000;
  options.refresh_interval_ms = 2000;
  process.host->spawn(run_mirror_process(process.host->core(), options_of(&from, to), std::move(options), process));
  return process;
}

result<void> two_sites::mirror_once(simulated_site& from, simulated_site& to, service_options options) {
  options.runs_once = true;
  const mirror_process& process = start_mirror(from, to, std::move(options));
  await("the mirror ends", [&] { return process.outcome.has_value(); });
  return *process.outcome;
}

result<void> two_sites::run_command(simulated_site* from, simulated_site& to,
                                    std::function<rt::task<result<void>>(site*, site&)> work) {
  return world.run(home, with_sites(home.core(), options_of(from, to), std::move(work)));
}

result<promotion_report> two_sites::promote(simulated_site* from, simulated_site& to, promote_options options) {
  options.note = sink();
  promotion_report out;
  MOLDAU_TRY(run_command(from, to, [&](site* source, site& destination) {
    return store_result(mirror::promote(source, destination, options), out);
  }));
  return out;
}

result<rejoin_plan> two_sites::rejoin(simulated_site& from, simulated_site& to, bool confirms) {
  rejoin_plan out;
  MOLDAU_TRY(run_command(&from, to, [&](site* source, site& destination) {
    return store_result(mirror::rejoin(*source, destination, {}, [confirms](const rejoin_plan&) { return confirms; }),
                        out);
  }));
  return out;
}

status two_sites::status_of(simulated_site& at) {
  status out;
  must(run_command(nullptr, at, [&](site*, site& destination) { return store_result(read_status(destination), out); }));
  return out;
}

}  // namespace moldau::mirror
