#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "core/wire/protocol/offset_fetch_request.hpp"
#include "core/wire/protocol/offset_fetch_response.hpp"
#include "server/broker/access/authorize.hpp"
#include "server/broker/group_call.hpp"
#include "server/broker/handlers.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::offset_fetch_request;
using wire::protocol::offset_fetch_response;

/// The response has an error of its own from here on; before, every partition tells it.
constexpr std::int16_t error_of_response_since = 2;
/// KIP-709: several groups at once.
constexpr std::int16_t groups_since = 8;
/// Topics go by id.
constexpr std::int16_t fetch_topic_ids_since = 10;

template <typename Partition>
Partition to_response(const coord::fetched_offset& from) {
  return {.partition_index = from.partition,
          .committed_offset = from.offset,
          .committed_leader_epoch = from.epoch,
          .metadata = from.metadata,
          .error_code = from.error};
}

/// A coordinator that is cut off doesn't learn of its successor, whose offsets may be newer.
rt::task<bool> confirm_coordinator(shard& at, const request& what, std::string_view group) {
  const auto place = place_of_group(at, group);
  if (!place) co_return false;
  const unsigned core = at.core_of(*place);
  co_return co_await at.world().call_on(
      core, [&] { return at.on_core(core).groups().leads().confirm(place->partition, what.received); });
}

/// Each repetition of a partition copies its metadata, before the memory for the response is waited for. So such a
/// request gets a limit in proportion to its own size.
void limit_repeated_partitions(coord::fetch_request& wanted) {
  constexpr std::size_t entry_bytes = 128;
  std::set<std::pair<std::string_view, partition_id>> distinct;
  std::size_t entries = 0;
  for (const auto& topic : *wanted.topics) {
    entries += topic.partitions.size();
    for (const partition_id partition : topic.partitions) distinct.emplace(topic.name, partition);
  }
  if (distinct.size() == entries) return;
  wanted.answer_bytes_max = std::min(wanted.answer_bytes_max, large_response_bytes + (entries * entry_bytes));
}

/// The offsets that the client may see. Topics that it named and may not describe come last, with an error.
rt::task<coord::fetch_result> ask(shard& at, request& what, coord::fetch_request wanted) {
  if (!authorize(at, what, privileges::describe_group, wanted.group)) {
    co_return coord::fetch_result{.error = errc::group_authorization_failed, .topics = {}};
  }
  std::vector<coord::fetch_result::topic> denied;
  if (wanted.topics) {
    limit_repeated_partitions(wanted);
    std::erase_if(*wanted.topics, [&](const auto& topic) {
      if (authorize(at, what, privileges::describe_topic, topic.name)) return false;
      auto& to = denied.emplace_back();
      to.name = topic.name;
      for (const partition_id partition : topic.partitions) {
        to.partitions.push_back({.partition = partition, .error = errc::topic_authorization_failed});
      }
      return true;
    });
  }
  if (!co_await confirm_coordinator(at, what, wanted.group)) {
    co_return coord::fetch_result{.error = errc::not_coordinator, .topics = {}};
  }
  auto done = co_await ask_group<coord::fetch_result>(
      at, wanted.group, [&](auto& coordinator, coord::instant now, coord::reply<coord::fetch_result> reply) {
        coordinator.fetch_offsets(wanted, now, std::move(reply));
      });
  if (!done) co_return coord::fetch_result{.error = done.error().code, .topics = {}};
  if (!wanted.topics) {
    std::erase_if(done->topics, [&](const auto& topic) {
      return !authorize(at, what, privileges::describe_topic, topic.name, audit::no);
    });
  }
  std::ranges::move(denied, std::back_inserter(done->topics));
  co_return *std::move(done);
}

rt::task<void> fetch_one(shard& at, request& what, const offset_fetch_request& message, offset_fetch_response& out) {
  coord::fetch_request wanted{
      .group = message.group_id, .require_stable = message.require_stable, .answer_bytes_max = at.response_bytes_max()};
  if (message.topics) {
    auto& topics = wanted.topics.emplace();
    for (const auto& topic : *message.topics) {
      const topic_view* known = at.find_topic(topic.name);
      topics.push_back({topic.name, known == nullptr ? topic_id() : known->id, topic.partition_indexes});
    }
  }
  const auto& fetched = keep(what, co_await ask(at, what, std::move(wanted)));
  if (fetched.error != errc::none) {
    if (what.api_version >= error_of_response_since) {
      out.error_code = fetched.error;
      co_return;
    }
    for (const auto& topic : message.topics.value_or(std::vector<offset_fetch_request::offset_fetch_request_topic>())) {
      auto& to = out.topics.emplace_back();
      to.name = topic.name;
      for (const partition_id partition : topic.partition_indexes) {
        to.partitions.push_back(
            {.partition_index = partition, .committed_offset = no_offset, .error_code = fetched.error});
      }
    }
    co_return;
  }
  for (const auto& topic : fetched.topics) {
    auto& to = out.topics.emplace_back();
    to.name = topic.name;
    for (const auto& one : topic.partitions) {
      to.partitions.push_back(to_response<offset_fetch_response::offset_fetch_response_partition>(one));
    }
  }
}

/// One group's question, with what can't be asked because nobody knows the topic.
struct group_question {
  coord::fetch_request wanted;
  std::vector<const offset_fetch_request::offset_fetch_request_topics*> unknown;
};

group_question question_of(shard& at, request& what, const offset_fetch_request::offset_fetch_request_group& group,
                           bool require_stable) {
  group_question out;
  out.wanted = {.group = group.group_id,
                .member_id = group.member_id,
                .member_epoch = group.member_epoch,
                .require_stable = require_stable,
                .answer_bytes_max = at.response_bytes_max()};
  if (!group.topics) return out;
  auto& topics = out.wanted.topics.emplace();
  for (const auto& topic : *group.topics) {
    if (what.api_version < fetch_topic_ids_since) {
      const topic_view* known = at.find_topic(topic.name);
      topics.push_back({topic.name, known == nullptr ? topic_id() : known->id, topic.partition_indexes});
    } else if (const topic_view* known = at.find_topic(topic.topic_id)) {
      topics.push_back({what.arena.store(known->name), known->id, topic.partition_indexes});
    } else {
      out.unknown.push_back(&topic);
    }
  }
  return out;
}

/// What it takes, encoded or not.
std::size_t size_of(const coord::fetch_result& group) {
  std::size_t out = sizeof group + sizeof(offset_fetch_response::offset_fetch_response_group);
  for (const auto& topic : group.topics) {
    out += sizeof topic + sizeof(offset_fetch_response::offset_fetch_response_topics) + topic.name.size();
    for (const auto& one : topic.partitions) {
      out += sizeof one + sizeof(offset_fetch_response::offset_fetch_response_partitions) + one.metadata.size();
    }
  }
  return out;
}

rt::task<offset_fetch_response> answer_offset_fetch(shard& at, request& what, const offset_fetch_request& message) {
  offset_fetch_response out;
  if (what.api_version < groups_since) {
    co_await fetch_one(at, what, message, out);
    co_return out;
  }
  const bool by_id = what.api_version >= fetch_topic_ids_since;
  std::vector<group_question> questions;
  std::vector<coord::fetch_result> answers;
  response_room room(at, what);
  bool full = false;
  for (const auto& group : message.groups) {
    if (full) {
      questions.emplace_back();
      answers.push_back({.error = errc::invalid_request, .topics = {}});
      continue;
    }
    questions.push_back(question_of(at, what, group, message.require_stable));
    answers.push_back(co_await ask(at, what, std::move(questions.back().wanted)));
    full = !co_await room.take(size_of(answers.back()), group.group_id);
    if (full) answers.back() = {.error = errc::invalid_request, .topics = {}};
  }
  const auto& fetched = keep(what, std::move(answers));
  for (std::size_t i = 0; i < fetched.size(); ++i) {
    auto& group = out.groups.emplace_back();
    group.group_id = message.groups[i].group_id;
    group.error_code = fetched[i].error;
    if (group.error_code != errc::none) continue;
    for (const auto& topic : fetched[i].topics) {
      const topic_view* known = by_id ? at.find_topic(topic.name) : nullptr;
      // A topic that is no more has no id to be called by.
      if (by_id && known == nullptr) continue;
      auto& to = group.topics.emplace_back();
      to.name = topic.name;
      if (known != nullptr) to.topic_id = known->id;
      for (const auto& one : topic.partitions) {
        to.partitions.push_back(to_response<offset_fetch_response::offset_fetch_response_partitions>(one));
      }
    }
    for (const auto* topic : questions[i].unknown) {
      auto& to = group.topics.emplace_back();
      to.topic_id = topic->topic_id;
      for (const partition_id partition : topic->partition_indexes) {
        to.partitions.push_back(
            {.partition_index = partition, .committed_offset = no_offset, .error_code = errc::unknown_topic_id});
      }
    }
  }
  co_return out;
}

}  // namespace

rt::task<answer> offset_fetch(shard& at, request& what) {
  return serve<offset_fetch_request>(at, what, answer_offset_fetch);
}

}  // namespace moldau::broker
