#pragma once

#include <cstdint>
#include <set>
#include <string_view>

#include "core/wire/protocol/alter_client_quotas_request.hpp"
#include "core/wire/protocol/alter_client_quotas_response.hpp"
#include "core/wire/protocol/alter_partition_reassignments_request.hpp"
#include "core/wire/protocol/alter_partition_reassignments_response.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_request.hpp"
#include "core/wire/protocol/alter_replica_log_dirs_response.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_request.hpp"
#include "core/wire/protocol/alter_user_scram_credentials_response.hpp"
#include "core/wire/protocol/create_acls_request.hpp"
#include "core/wire/protocol/create_acls_response.hpp"
#include "core/wire/protocol/create_partitions_request.hpp"
#include "core/wire/protocol/create_partitions_response.hpp"
#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "core/wire/protocol/delete_acls_request.hpp"
#include "core/wire/protocol/delete_acls_response.hpp"
#include "core/wire/protocol/delete_topics_request.hpp"
#include "core/wire/protocol/delete_topics_response.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_request.hpp"
#include "core/wire/protocol/describe_user_scram_credentials_response.hpp"
#include "core/wire/protocol/elect_leaders_request.hpp"
#include "core/wire/protocol/elect_leaders_response.hpp"
#include "server/broker/api_table.hpp"
#include "server/broker/serve.hpp"

// The response to a request that fails as a whole. Most responses have a field for that. The others repeat the error
// for each item of the request, and have an overload of `fill_error` here.

namespace moldau::broker {

struct whole_error {
  errc code;
  std::string_view message;
  /// Of the request.
  std::int16_t version;

  template <typename Part>
  Part& put_into(Part& part) const {
    part.error_code = code;
    if constexpr (requires { part.error_message; }) part.error_message = message;
    return part;
  }
};

template <typename Request, typename Response>
void fill_error(const Request& asked, Response& out, const whole_error& why) {
  if constexpr (requires { asked.resources, out.responses; }) {
    // AlterConfigs and IncrementalAlterConfigs.
    for (const auto& resource : asked.resources) {
      auto& part = why.put_into(out.responses.emplace_back());
      part.resource_type = resource.resource_type;
      part.resource_name = resource.resource_name;
    }
  } else {
    why.put_into(out);
  }
}

inline void fill_error(const wire::protocol::create_topics_request& asked, wire::protocol::create_topics_response& out,
                       const whole_error& why) {
  for (const auto& topic : asked.topics) why.put_into(out.topics.emplace_back()).name = topic.name;
}

inline void fill_error(const wire::protocol::delete_topics_request& asked, wire::protocol::delete_topics_response& out,
                       const whole_error& why) {
  for (const std::string_view name : asked.topic_names) why.put_into(out.responses.emplace_back()).name = name;
  for (const auto& topic : asked.topics) {
    auto& part = why.put_into(out.responses.emplace_back());
    part.name = topic.name;
    part.topic_id = topic.topic_id;
  }
}

inline void fill_error(const wire::protocol::create_partitions_request& asked,
                       wire::protocol::create_partitions_response& out, const whole_error& why) {
  for (const auto& topic : asked.topics) why.put_into(out.results.emplace_back()).name = topic.name;
}

inline void fill_error(const wire::protocol::create_acls_request& asked, wire::protocol::create_acls_response& out,
                       const whole_error& why) {
  out.results.resize(asked.creations.size());
  for (auto& part : out.results) why.put_into(part);
}

inline void fill_error(const wire::protocol::delete_acls_request& asked, wire::protocol::delete_acls_response& out,
                       const whole_error& why) {
  out.filter_results.resize(asked.filters.size());
  for (auto& part : out.filter_results) why.put_into(part);
}

inline void fill_error(const wire::protocol::alter_client_quotas_request& asked,
                       wire::protocol::alter_client_quotas_response& out, const whole_error& why) {
  for (const auto& entry : asked.entries) {
    auto& part = why.put_into(out.entries.emplace_back());
    for (const auto& one : entry.entity) {
      part.entity.push_back({.entity_type = one.entity_type, .entity_name = one.entity_name});
    }
  }
}

inline void fill_error(const wire::protocol::alter_partition_reassignments_request& asked,
                       wire::protocol::alter_partition_reassignments_response& out, const whole_error& why) {
  why.put_into(out);
  for (const auto& topic : asked.topics) {
    auto& part = out.responses.emplace_back();
    part.name = topic.name;
    for (const auto& partition : topic.partitions) {
      why.put_into(part.partitions.emplace_back()).partition_index = partition.partition_index;
    }
  }
}

inline void fill_error(const wire::protocol::alter_replica_log_dirs_request& asked,
                       wire::protocol::alter_replica_log_dirs_response& out, const whole_error& why) {
  for (const auto& directory : asked.dirs) {
    for (const auto& topic : directory.topics) {
      auto& part = out.results.emplace_back();
      part.topic_name = topic.name;
      for (const auto partition : topic.partitions)
        why.put_into(part.partitions.emplace_back()).partition_index = partition;
    }
  }
}

inline void fill_error(const wire::protocol::elect_leaders_request& asked, wire::protocol::elect_leaders_response& out,
                       const whole_error& why) {
  if (why.version >= 1) why.put_into(out);
  if (!asked.topic_partitions) return;
  for (const auto& topic : *asked.topic_partitions) {
    auto& part = out.replica_election_results.emplace_back();
    part.topic = topic.topic;
    for (const partition_id partition : topic.partitions) {
      why.put_into(part.partition_result.emplace_back()).partition_id = partition;
    }
  }
}

inline void fill_error(const wire::protocol::describe_user_scram_credentials_request& asked,
                       wire::protocol::describe_user_scram_credentials_response& out, const whole_error& why) {
  why.put_into(out);
  if (!asked.users) return;
  for (const auto& user : *asked.users) why.put_into(out.results.emplace_back()).user = user.name;
}

inline void fill_error(const wire::protocol::alter_user_scram_credentials_request& asked,
                       wire::protocol::alter_user_scram_credentials_response& out, const whole_error& why) {
  std::set<std::string_view> users;
  for (const auto& one : asked.deletions) users.insert(one.name);
  for (const auto& one : asked.upsertions) users.insert(one.name);
  for (const std::string_view user : users) why.put_into(out.results.emplace_back()).user = user;
}

template <typename Request, typename Response>
inline constexpr error_handling error_handling_of{
    .refuse =
        [](shard& at, request& what, const error& why) {
          const auto asked = decode_request<Request>(at, what);
          if (!asked) return answer::close_connection();
          Response out;
          fill_error(*asked, out, {.code = why.code, .message = why.message, .version = what.api_version});
          return answer_with(at, what, encode_response(what, out));
        },
    .is_well_formed = [](shard& at, request& what) { return decode_request<Request>(at, what).has_value(); },
    .count_errors =
        [](bytes_view response, std::int16_t version) {
          wire::reader from(response);
          auto message = Response::decode(from, version);
          return message ? settle_errors(*message) : error_counts{};
        }};

/// For `api_entry::errors`.
template <typename Request, typename Response>
inline constexpr const error_handling* errors_of = &error_handling_of<Request, Response>;

}  // namespace moldau::broker
