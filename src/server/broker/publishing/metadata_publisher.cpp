#include "server/broker/publishing/metadata_publisher.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "core/config/access.hpp"
#include "core/config/mirror_marker.hpp"
#include "core/config/topic_config.hpp"
#include "core/config/topic_origin.hpp"
#include "server/broker/access/authorizer.hpp"
#include "server/broker/access/client_quotas.hpp"
#include "server/broker/lifecycle.hpp"
#include "server/broker/node_services.hpp"
#include "server/broker/publishing/log_configs.hpp"
#include "server/broker/publishing/metadata_recorder.hpp"
#include "server/broker/replication/partition_roles.hpp"
#include "server/broker/replication/throttle.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/metadata_service.hpp"
#include "server/metadata/changes.hpp"
#include "server/metadata/loader.hpp"
#include "server/metadata/remote_log.hpp"

namespace moldau::broker {
namespace {

bool is_of_brokers(const metadata::config_resource& resource) {
  return resource.type == metadata::config_resource_type::broker;
}

/// Another Kafka release may have set topic properties that moldau lacks. Logs one line for each such name.
void warn_of_unknown_topic_properties(const metadata::image& image, const metadata::image_changes& changes,
                                      const base::logger& log) {
  std::map<std::string_view, std::vector<std::string_view>> topics_by_property;
  for (const auto& [type, topic] : changes.configs) {
    if (type != metadata::config_resource_type::topic) continue;
    for (const auto& [name, value] : image.config_of(type, topic)) {
      const bool is_internal = name == config::mirror_property || name == config::origin_property;
      if (is_internal || config::find_topic_definition(name) != nullptr) continue;
      topics_by_property[name].push_back(topic);
    }
  }
  for (const auto& [name, topics] : topics_by_property) {
    log.warn("the property {} of the topic {}{} has no effect: moldau doesn't have it", name, topics.front(),
             topics.size() > 1 ? fmt::format(" and {} more", topics.size() - 1) : "");
  }
}

}  // namespace

metadata_publisher::metadata_publisher(node_services& node, lifecycle& life,
                                       std::shared_ptr<const config::broker_config> config, hooks chosen)
    : node_(node),
      life_(life),
      hooks_(std::move(chosen)),
      view_{std::make_shared<const metadata::image>(), std::move(config)} {
  update_access();
}

rt::task<void> metadata_publisher::start(metadata_service& metadata, metadata_recorder* recorder) {
  MOLDAU_ASSERT(metadata_ == nullptr);
  metadata_ = &metadata;
  recorder_ = recorder;
  co_await publish({});
}

rt::task<result<void>> metadata_publisher::attach(storage::log_manager& logs, partition_roles& roles,
                                                  cluster_view loaded_with) {
  MOLDAU_ASSERT(roles_ == nullptr);
  // The logs were loaded by the newest view. With an older image, the roles would delete some of them.
  while (is_applying_) {
    MOLDAU_CO_TRY(life_.check_waiting());
    co_await life_.pause(std::chrono::seconds(1));
  }
  MOLDAU_CO_TRY(check_tiering());
  logs_ = &logs;
  roles_ = &roles;
  roles.apply(view_.image, nullptr);
  // A refresh may overwrite the options of a change that comes meanwhile, so it is repeated then.
  while (!has_same_configs(std::exchange(loaded_with, view_), view_)) {
    co_await logs.refresh_options(hooks_.manager_options());
  }
  co_return result<void>{};
}

rt::task<void> metadata_publisher::record(const metadata::image_update& update) {
  if (recorder_ != nullptr) {
    co_await recorder_->note(update, metadata_->replica());
  } else if (!update.changes.empty()) {
    metadata_->replica().save_committed_batch_soon();
  }
}

rt::task<void> metadata_publisher::apply(metadata::image_update update) {
  MOLDAU_ASSERT(metadata_ != nullptr && !is_applying_);
  MOLDAU_ASSERT(update.image->provenance.last_offset >= published_offset_);
  is_applying_ = true;
  const metadata::image_changes& changes = update.changes;
  co_await record(update);
  // Before the image changes: building may suspend, and the view's image and rules must belong together.
  if (view_.access != nullptr && !view_.access->is_current(*update.image)) {
    auto rules = co_await authorizer::build(node_.main_world(), view_.access->settings(), *update.image);
    view_.access = std::move(rules);
  }
  view_.image = std::move(update.image);
  update_access();
  kraft_version_.store(metadata_->quorum().kraft_version(), std::memory_order_relaxed);
  warn_of_unknown_topic_properties(*view_.image, changes, node_.log());
  hooks_.on_image();
  if (!changes.configs.empty()) node_.throttle().configure(*view_.image, node_.id());
  const bool are_defaults_new = std::ranges::any_of(changes.configs, is_of_brokers);
  if (are_defaults_new) {
    update_broker_config();
    co_await hooks_.on_broker_config();
  }
  if (roles_ == nullptr) {
    // The controllers' listener serves already.
    co_await publish(changes);
  } else if (const auto usable = changes.remote_logs ? check_tiering() : result<void>(); !usable) {
    life_.fail_node(usable.error());
  } else {
    co_await update_log_options(changes, are_defaults_new);
    if (!changes.partitions.empty()) roles_->expect_image();
    co_await publish(changes);
    // Only now, so that a deleted topic has left every core's metadata before its logs go.
    roles_->apply(view_.image, &changes);
  }
  is_applying_ = false;
  life_.notify();
}

rt::task<void> metadata_publisher::update_log_options(const metadata::image_changes& changes, bool are_defaults_new) {
  if (are_defaults_new) co_return co_await logs_->refresh_options(hooks_.manager_options());
  // Working out the options of thousands of topics because of one would hold up this core for a tenth of a second.
  for (const auto& [type, name] : changes.configs) {
    const metadata::topic* topic =
        type == metadata::config_resource_type::topic ? view_.image->find_topic(name) : nullptr;
    if (topic == nullptr) continue;
    const storage::log_options options = log_options_of(view_, name);
    for (const auto& partition : topic->partitions) {
      co_await set_log_options(node_.main_world(), *logs_, {topic->id, partition->id}, options);
    }
  }
}

rt::task<void> metadata_publisher::publish(const metadata::image_changes& changes) {
  for (unsigned core = 0; core < node_.core_count(); ++core) {
    co_await node_.main_world().call_on(core, [&]() -> rt::task<void> {
      node_.shard_of(core).publish(view_, changes);
      co_return;
    });
  }
  published_offset_ = view_.image->provenance.last_offset;
}

// The controller writes twice a second, even without a change. The first growth of the metadata log may come from a
// response that was sent before `since`. The second comes from a later request, so it has all that was committed then.
rt::task<bool> metadata_publisher::confirm_current(rt::time_point since) {
  if (current_at_ > since) co_return true;
  rt::world& world = node_.main_world();
  const raft::quorum& quorum = metadata_->quorum();
  const rt::time_point begun = world.now();
  const std::int64_t fetch_timeout_ms = node_.static_config().int32("controller.quorum.fetch.timeout.ms");
  const rt::time_point deadline = begun + std::chrono::milliseconds(2 * fetch_timeout_ms);
  offset needed_end = quorum.end_offset();
  for (int growths = 0;;) {
    if (growths < 2 && quorum.end_offset() > needed_end) {
      needed_end = quorum.end_offset();
      ++growths;
    }
    if (growths == 2 && published_offset_ + 1 >= needed_end) break;
    if (life_.failure() || life_.phase() >= node_phase::draining) co_return false;
    if (world.now() >= deadline) {
      // An idle controller may write nothing. By now, a node that is cut off has given up its leader or its lead.
      if (!quorum.has_live_leader() || published_offset_ + 1 < quorum.end_offset()) co_return false;
      break;
    }
    co_await life_.pause(deadline - world.now());
  }
  current_at_ = std::max(current_at_, begun);
  co_return true;
}

result<void> metadata_publisher::check_tiering() const {
  if (node_.static_config().has_tiering()) return {};
  for (const auto& [id, topic] : *view_.image->remote_topics) {
    if (std::ranges::all_of(topic->partitions, [](const auto& one) { return one.second->segments.empty(); })) continue;
    return fail(errc::invalid_config,
                fmt::format("the topic {} has records in an object store. Set remote.log.storage.system.enable=true "
                            "and moldau.tiering.url on this broker, as on the others",
                            topic->name));
  }
  return {};
}

void metadata_publisher::update_broker_config() {
  const metadata::image& image = *view_.image;
  auto changed = std::make_shared<config::broker_config>(node_.static_config());
  const auto wrong = changed->apply_dynamic(
      image.config_of(metadata::config_resource_type::broker, ""),
      image.config_of(metadata::config_resource_type::broker, std::to_string(node_.id().value())));
  for (const config::mistake& one : wrong) node_.log().warn("a dynamic property is ignored: {}", one.message);
  const auto told = view_.config->dynamic_without_effect();
  for (const config::mistake& one : changed->dynamic_without_effect()) {
    if (std::ranges::find(told, one) == told.end()) node_.log().warn("a dynamic property: {}", one.message);
  }
  view_.config = std::move(changed);
}

void metadata_publisher::update_access() {
  const metadata::image& image = *view_.image;
  if (view_.access == nullptr) {
    auto settings = config::access_settings_of(node_.static_config());
    if (settings) view_.access = std::make_shared<const authorizer>(*std::move(settings), image);
  }
  MOLDAU_ASSERT(view_.access == nullptr || view_.access->is_current(image));

  if (image.client_quotas->empty()) {
    view_.quotas = nullptr;
  } else if (view_.quotas == nullptr || !view_.quotas->is_current(image)) {
    const auto before = std::exchange(view_.quotas, std::make_shared<const quota_table>(image));
    if (const std::size_t count = view_.quotas->unenforced(); count > (before == nullptr ? 0 : before->unenforced())) {
      node_.log().warn(
          "the metadata holds quotas that moldau doesn't enforce ({}): they are of an unknown kind, or name a host "
          "instead of an IP address. See 'moldau quota list'",
          count);
    }
  }
}

}  // namespace moldau::broker
