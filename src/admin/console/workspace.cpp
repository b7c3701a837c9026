#include "admin/console/workspace.hpp"

#include <chrono>
#include <functional>
#include <utility>

namespace moldau::console {
namespace {

/// The monotonic clock of a real world, which any thread may read.
std::function<std::int64_t()> monotonic_ms(const rt::world& of) {
  return [&of] { return std::chrono::duration_cast<std::chrono::milliseconds>(of.now().time_since_epoch()).count(); };
}

}  // namespace

result<std::shared_ptr<workspace>> workspace::make(rt::world& home, options settings, std::string user) {
  auto kept = std::make_unique<const options>(std::move(settings));
  MOLDAU_TRY_ASSIGN(cluster_sampler sampler, cluster_sampler::make(*kept, monotonic_ms(home)));
  MOLDAU_TRY_ASSIGN(client::admin admin, client::admin::make(kept->consumer.client));
  return std::make_shared<workspace>(home, std::move(kept), std::move(user), std::move(sampler), std::move(admin));
}

workspace::workspace(rt::world& home, std::unique_ptr<const options> settings, std::string user,
                     cluster_sampler sampler, client::admin admin)
    : home_(home),
      settings_(std::move(settings)),
      current_settings_(std::make_shared<const options>(*settings_)),
      user_(std::move(user)),
      sampler_(std::move(sampler)),
      admin_(std::move(admin)),
      cluster_(
          home, settings_->interval_ms, [this](const cluster_sample& before) { return take_sample(before); },
          [this] { use_sample(); }) {}

rt::task<void> workspace::run(std::shared_ptr<workspace> self) {
  co_await self->cluster_.run();
}

void workspace::stop() {
  cluster_.stop();
  sampler_.close();
  static_cast<void>(admin_.close());
}

record_browser workspace::records() {
  return {settings(), admin_, monotonic_ms(home_)};
}

result<cluster_sample> workspace::take_sample(const cluster_sample& before) {
  auto out = sampler_.take(before);
  // This client must learn of the other brokers while the bootstrap server is up.
  if (out && before.nodes.empty()) static_cast<void>(admin_.list_topics().get());
  return out;
}

void workspace::use_sample() {
  if (const auto sample = cluster_.current()) {
    current_settings_ = std::make_shared<const options>(add_bootstrap_servers(*settings_, *sample));
    history_.add(*sample, cluster_.sampled_ms().value_or(0));
  } else {
    history_.add_gap(home_.wall_ms());
  }
}

}  // namespace moldau::console
