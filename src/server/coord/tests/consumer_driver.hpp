#pragma once

#include <fmt/format.h>

#include <array>
#include <cstddef>
#include <initializer_list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/wire/protocol/consumer_group_heartbeat_request.hpp"
#include "core/wire/protocol/consumer_protocol_assignment.hpp"
#include "core/wire/protocol/consumer_protocol_subscription.hpp"
#include "server/coord/tests/driver.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord::testing {

/// A `driver` with a cluster of topics, and with the requests of consumers of both protocols, all in group "g".
class consumer_driver : public driver {
 public:
  /// Assignments aren't delayed, unless a test asks for that.
  consumer_driver() : driver({.initial_rebalance_delay_ms = 0}) {
    settings.assignment_interval.default_ms = 0;
    change_cluster([](metadata::image&) {});
  }

  template <typename Change>
  void change_cluster(Change change) {
    auto next = image ? std::make_shared<metadata::image>(*image) : std::make_shared<metadata::image>();
    change(*next);
    next->seal();
    image = std::move(next);
    (*this)->set_cluster(image, settings);
  }
  /// Creates the topic, or gives it that many partitions.
  void set_topic(const std::string& name, std::int32_t partitions) {
    auto topic = std::make_shared<metadata::topic>();
    topic->name = name;
    const metadata::topic* before = image->find_topic(name);
    topic->id = before != nullptr ? before->id : topic_id(std::array<std::byte, 16>{static_cast<std::byte>(++topics_)});
    for (partition_id id{0}; id.value() < partitions; ++id) {
      topic->partitions.push_back(std::make_shared<const metadata::partition>(metadata::partition{.id = id}));
    }
    change_cluster([&](metadata::image& next) { next.add_topic(topic); });
  }
  void delete_topic(std::string_view name) {
    change_cluster([id = id_of(name)](metadata::image& next) { next.remove_topic(id); });
  }
  [[nodiscard]] topic_id id_of(std::string_view topic) const { return image->find_topic(topic)->id; }
  [[nodiscard]] partition_set partitions(std::string_view topic, std::initializer_list<std::int32_t> ids) const {
    partition_set out;
    for (const std::int32_t id : ids) out.insert({id_of(topic), partition_id(id)});
    return out;
  }
  [[nodiscard]] const consumer_group& group() { return *(*this)->find_consumer("g"); }

  struct beat_options {
    std::string_view member;
    std::int32_t epoch = 0;
    /// A member that joins without either subscribes to "t".
    std::optional<std::vector<std::string_view>> topics = {};
    std::optional<std::string_view> regex = {};
    std::optional<partition_set> owned = {};
    std::optional<std::string_view> instance = {};
    std::optional<std::string_view> assignor = {};
    std::optional<std::string_view> rack = {};
    topic_rights rights = {};
    std::int16_t version = 1;
  };
  /// The result is filled once the heartbeat is answered.
  std::shared_ptr<std::optional<consumer_heartbeat_result>> send_beat(const beat_options& what) {
    wire::protocol::consumer_group_heartbeat_request request{.group_id = "g",
                                                             .member_id = what.member,
                                                             .member_epoch = what.epoch,
                                                             .instance_id = what.instance,
                                                             .rack_id = what.rack,
                                                             .subscribed_topic_names = what.topics,
                                                             .subscribed_topic_regex = what.regex,
                                                             .server_assignor = what.assignor};
    if (what.epoch == 0 || what.topics) request.rebalance_timeout_ms = 20'000;
    if (what.epoch == 0 && !what.topics && !what.regex) request.subscribed_topic_names.emplace().emplace_back("t");
    if (what.epoch == 0 || what.owned) {
      request.topic_partitions =
          entries_by_topic<decltype(request)::topic_partitions_data>(what.owned.value_or(partition_set()));
    }
    auto out = std::make_shared<std::optional<consumer_heartbeat_result>>();
    (*this)->consumer_heartbeat(request, {what.version, "client", "/10.0.0.1"}, what.rights, now(),
                                [out](consumer_heartbeat_result value) { *out = std::move(value); });
    return out;
  }
  consumer_heartbeat_result beat(const beat_options& what) {
    const auto out = send_beat(what);
    settle();
    return out->value();
  }

  /// A classic consumer's subscription, and its leader's assignment.
  [[nodiscard]] std::string subscription(std::vector<std::string_view> topics, const partition_set& owned = {}) const {
    wire::protocol::consumer_protocol_subscription message{.topics = std::move(topics)};
    message.owned_partitions = by_name<decltype(message)::topic_partition>(owned);
    return std::string(as_text(encode_value(message, 3).view()));
  }
  [[nodiscard]] std::string assignment(const partition_set& given, std::string_view user_data = {}) const {
    wire::protocol::consumer_protocol_assignment message{.user_data = as_bytes(user_data)};
    message.assigned_partitions = by_name<decltype(message)::topic_partition>(given);
    return std::string(as_text(encode_value(message, 3).view()));
  }
  [[nodiscard]] partition_set assigned_in(const sync_result& synced) const {
    wire::reader in(synced.assignment);
    const std::int16_t version = in.i16();
    const auto message = wire::protocol::consumer_protocol_assignment::decode(in, version).value();
    partition_set out;
    for (const auto& topic : message.assigned_partitions) {
      for (const partition_id partition : topic.partitions) out.insert({id_of(topic.topic), partition});
    }
    return out;
  }

  /// All that the coordinator knows of the group, as text.
  [[nodiscard]] static std::string dump(const group_coordinator& of) {
    const consumer_group* group = of.find_consumer("g");
    if (group == nullptr) return "no consumer group";
    std::string out = fmt::format("{} {} {} {} {}\n", group->state(), group->epoch(), group->metadata_hash(),
                                  group->assignment_epoch(), group->assigned_at_ms());
    const auto add = [&](const topic_id_partition& one) {
      out += fmt::format(" {}-{}", std::to_integer<int>(one.topic.bytes()[0]), one.partition.value());
    };
    for (const auto& [id, member] : group->members()) {
      const auto& [own, current] = std::tie(member.subscription, member.current);
      out += fmt::format("{} {} {} {} {} {} {} topics", id, own.instance_id.value_or("-"), own.regex, own.is_classic(),
                         current.epoch, current.previous_epoch, std::to_underlying(current.state));
      for (const std::string& topic : own.topics) out += " " + topic;
      for (const partition_epochs* part : {&current.assigned, &current.revoking}) {
        out += " |";
        for (const auto& [partition, epoch] : *part) {
          add(partition);
          out += fmt::format("@{}", epoch);
        }
      }
      out += " target";
      for (const topic_id_partition& partition : group->target_of(id)) add(partition);
      out += "\n";
    }
    for (const std::string& topic : group->subscribed_topics()) out += " " + topic;
    return out + fmt::format(" {} {} {}", group->regexes().size(), group->targets().size(), group->records().size());
  }

 private:
  template <typename Entry>
  [[nodiscard]] std::vector<Entry> by_name(const partition_set& partitions) const {
    std::vector<Entry> out;
    for (const topic_id_partition& one : partitions) {
      if (const auto* topic = image->find_topic(one.topic)) out.push_back({topic->name, {one.partition}});
    }
    return out;
  }

  unsigned topics_ = 0;
};

}  // namespace moldau::coord::testing
