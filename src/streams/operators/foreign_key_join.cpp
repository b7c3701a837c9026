#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <unordered_set>
#include <utility>

#include "moldau/streams/joins.hpp"
#include "moldau/streams/windows.hpp"
#include "streams/operators/exceptions.hpp"
#include "streams/operators/foreign_key_format.hpp"
#include "streams/operators/join_lookups.hpp"
#include "streams/operators/join_sides.hpp"
#include "streams/operators/operator_time.hpp"
#include "streams/operators/table_state.hpp"
#include "streams/operators/windowed_tables.hpp"
#include "streams/topology/derived_names.hpp"
#include "streams/topology/topology_parts.hpp"

/// A left row subscribes to its right row through a topic that is partitioned like the right table. The right side
/// responds through a topic that is partitioned like the left table, at once and whenever the right row changes. Each
/// response carries a hash of the left row that subscribed, and is dropped as stale if that row has changed since.
namespace moldau::streams {
namespace {

/// Shared by the nodes of one join.
struct foreign_key_plan {
  foreign_key_join join;
  std::shared_ptr<table_rows> left;
  std::shared_ptr<table_rows> right;
  serde_ptr left_key;
  serde_ptr left_value;
  serde_ptr right_key;
  serde_ptr right_value;
  std::string subscription_store;
};

using foreign_key_plan_ptr = std::shared_ptr<const foreign_key_plan>;

template <typename T>
const T& join_message_of(const untyped_record& in) {
  if (in.value == nullptr) throw record_refused("a record of a foreign-key join has no value");
  return *static_cast<const T*>(in.value);
}

std::int32_t left_partition_of(const context& node) {
  const std::int32_t partition = node.origin().partition.value();
  if (partition < 0) throw record_refused("the left table of a foreign-key join can't change in a punctuation");
  return partition;
}

class row_hasher {
 public:
  explicit row_hasher(const serde_ptr& values) : bytes_(values), copy_(values->make_value()) {}

  [[nodiscard]] row_hash of(const void* value) { return hash_row(*bytes_.write(value)); }
  /// The hash of the value as a store returns it. Reading and writing it again may change its bytes, as with the order
  /// of a hash map.
  [[nodiscard]] row_hash as_stored(const void* value) {
    read_stored(*copy_, bytes_.write(value));
    return of(copy_->get() != nullptr ? copy_->get() : value);
  }

 private:
  value_writer bytes_;
  std::unique_ptr<any_value> copy_;
};

/// Left side: turns each update into subscriptions.
class subscription_sender final : public processor {
 public:
  explicit subscription_sender(const foreign_key_plan& plan)
      : join_(plan.join),
        hasher_(plan.left_value),
        left_key_(plan.left_key),
        old_bytes_(plan.right_key),
        new_bytes_(plan.right_key),
        old_key_(plan.right_key->make_value()),
        new_key_(plan.right_key->make_value()) {}

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    if (!in.is_latest) return here().drop(out_of_order_update);
    // In a replay, a join of tables above deletes the rows that only the earlier run has seen.
    bool is_old_key_unknown = in.value == nullptr && in.old_value == nullptr;
    if (is_old_key_unknown && !as_operator_context(here()).is_replaying()) return;
    const void* old_key = nullptr;
    try {
      old_key = foreign_key_of(in.key, in.old_value, *old_key_);
    } catch (...) {
      if (is_broken_invariant()) throw;
      // The old row was skipped for this failure, so this update isn't to blame. An earlier row's result may remain, so
      // a response is needed. That row's subscription gives only stale responses.
      is_old_key_unknown = true;
    }
    const void* new_key = foreign_key_of(in.key, in.value, *new_key_);
    row_subscription subscription{.hash = {},
                                  .left_key = std::string(as_text(*left_key_.write(in.key))),
                                  .left_partition = left_partition_of(here())};
    if (in.value != nullptr) subscription.hash = hasher_.as_stored(in.value);
    const auto send = [&](const void* foreign_key, subscription_kind kind) {
      subscription.kind = kind;
      forward({.key = foreign_key, .value = &subscription, .timestamp_ms = in.timestamp_ms, .headers = in.headers});
    };

    if (join_.kind == join_kind::inner && new_key == nullptr) {
      if (old_key != nullptr || is_old_key_unknown) send(old_key, subscription_kind::unsubscribe_and_respond);
      return;
    }
    const bool has_moved =
        old_key != nullptr &&
        (new_key == nullptr || !std::ranges::equal(*old_bytes_.write(old_key), *new_bytes_.write(new_key)));
    if (has_moved) send(old_key, subscription_kind::unsubscribe);
    // A left join needs its response even for a null foreign key, which any partition answers.
    const bool needs_response = has_moved || is_old_key_unknown || join_.kind == join_kind::left;
    send(new_key, needs_response ? subscription_kind::respond_always : subscription_kind::respond_if_found);
  }

 private:
  const void* foreign_key_of(const void* key, const void* row, any_value& room) const {
    return row == nullptr ? nullptr : join_.choose({.key = key, .value = row}, room);
  }

  foreign_key_join join_;
  row_hasher hasher_;
  value_writer left_key_;
  value_writer old_bytes_;
  value_writer new_bytes_;
  std::unique_ptr<any_value> old_key_;
  std::unique_ptr<any_value> new_key_;
};

/// Right side: keeps the subscriptions.
class subscription_keeper final : public processor {
 public:
  explicit subscription_keeper(const foreign_key_plan& plan) : store_(plan.subscription_store), key_(plan.right_key) {}

  void init() override { rows_ = &here().store<key_value_store>(store_); }

  void process(const untyped_record& in) override {
    const auto& subscription = join_message_of<row_subscription>(in);
    if (in.key != nullptr) {
      std::optional<bytes_view> value;
      if (subscription.kind >= subscription_kind::respond_always) {
        value_.clear();
        row_subscription_serde().write(subscription, value_);
        value = value_;
      }
      rows_->put(subscription_key(*key_.write(in.key), as_bytes(subscription.left_key)), value, in.timestamp_ms);
    }
    forward(in);
  }

 private:
  std::string store_;
  value_writer key_;
  std::vector<std::byte> value_;
  key_value_store* rows_ = nullptr;
};

/// Right side: responds to a subscription with the present row.
class subscription_responder final : public processor {
 public:
  explicit subscription_responder(const foreign_key_plan& plan)
      : right_(plan.right), row_(right_->make_value()), bytes_(plan.right_value) {}

  void init() override {
    reader_ = right_->read_from(here());
    node_ = &dynamic_cast<operator_context&>(here());
    counts_ = as_operator_context(here()).counts_of_join();
  }

  void process(const untyped_record& in) override {
    const auto& subscription = join_message_of<row_subscription>(in);
    if (subscription.kind == subscription_kind::unsubscribe) return;
    std::int64_t row_ms = -1;
    const bool is_found = in.key != nullptr && reader_->get(in.key, *row_, row_ms);
    if (in.key != nullptr) count_lookup(counts_, is_found);
    // An earlier run may have responded with a row whose deletion has come first this time.
    if (!is_found && subscription.kind == subscription_kind::respond_if_found && !node_->may_be_replayed()) return;
    subscription_response response{
        .hash = subscription.hash, .right_value = {}, .left_partition = subscription.left_partition};
    if (is_found && subscription.kind != subscription_kind::unsubscribe_and_respond) {
      if (const auto bytes = bytes_.write(row_->get())) response.right_value = as_text(*bytes);
    }
    forward({.key = &subscription.left_key,
             .value = &response,
             .timestamp_ms = is_found ? std::max(in.timestamp_ms, row_ms) : in.timestamp_ms,
             .headers = in.headers});
  }

 private:
  std::shared_ptr<table_rows> right_;
  std::unique_ptr<any_value> row_;
  value_writer bytes_;
  std::unique_ptr<row_reader> reader_;
  const operator_context* node_ = nullptr;
  join_counts* counts_ = nullptr;
};

/// Right side: sends each update to the row's subscribers.
class subscriber_notifier final : public processor {
 public:
  explicit subscriber_notifier(const foreign_key_plan& plan)
      : store_(plan.subscription_store), key_(plan.right_key), value_(plan.right_value) {}

  void init() override {
    rows_ = &here().store<key_value_store>(store_);
    counts_ = as_operator_context(here()).counts_of_join();
  }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    if (!in.is_latest) return here().drop(out_of_order_update);
    subscription_response response;
    if (const auto bytes = value_.write(in.value)) response.right_value = as_text(*bytes);
    const std::vector<std::byte> prefix = subscription_key(*key_.write(in.key), {});
    const std::vector<std::byte> end = key_after(prefix);
    bool has_subscriber = false;
    // The only child is a sink, so no store changes during the walk.
    rows_->walk(bytes_view(prefix), bytes_view(end), [&](bytes_view row, bytes_view stored, std::int64_t) {
      if (!as_text(row).starts_with(as_text(prefix))) return false;
      const result<row_subscription> subscription = row_subscription_serde().read(stored);
      if (!subscription) throw record_refused(subscription.error().message);
      has_subscriber = true;
      response.hash = subscription->hash;
      response.left_partition = subscription->left_partition;
      forward(
          {.key = &subscription->left_key, .value = &response, .timestamp_ms = in.timestamp_ms, .headers = in.headers});
      return true;
    });
    if (in.value != nullptr) count_lookup(counts_, has_subscriber);
  }

 private:
  /// The first key behind all with this prefix, which begins with a size and so isn't all 0xFF.
  static std::vector<std::byte> key_after(std::vector<std::byte> prefix) {
    while (prefix.back() == std::byte{0xFF}) prefix.pop_back();
    prefix.back() = static_cast<std::byte>(std::to_integer<unsigned>(prefix.back()) + 1);
    return prefix;
  }

  std::string store_;
  value_writer key_;
  value_writer value_;
  key_value_store* rows_ = nullptr;
  join_counts* counts_ = nullptr;
};

/// Left side: joins each response with the left row, unless it is stale.
///
/// An inner join gets no response to `respond_if_found` without a right row. So if a stale response would have deleted
/// the result, there may be no later one that does; Kafka Streams then keeps the outdated result. We retry instead,
/// with a subscription that is always answered.
class response_resolver final : public processor {
 public:
  /// The node's children.
  static constexpr std::size_t to_result = 0;
  static constexpr std::size_t to_subscriptions = 1;

  explicit response_resolver(const foreign_key_plan& plan)
      : join_(plan.join),
        left_(plan.left),
        hasher_(plan.left_value),
        key_bytes_(plan.left_key),
        left_row_(left_->make_value()),
        right_row_(plan.right_value->make_value()),
        foreign_key_(plan.right_key->make_value()),
        result_(join_.how.make_room()) {}

  void init() override { reader_ = left_->read_from(here()); }

  void process(const untyped_record& in) override {
    if (in.key == nullptr) return here().drop("its key is null");
    const auto& response = join_message_of<subscription_response>(in);
    std::int64_t row_ms = -1;
    std::optional<row_hash> hash;
    if (reader_->get(in.key, *left_row_, row_ms)) hash = hasher_.of(left_row_->get());
    const bool is_retry = response.hash && *response.hash == mark_as_retry(*response.hash);
    const bool is_current = hash && response.hash ? is_for_row(*response.hash, *hash) : hash == response.hash;
    if ((is_retry || is_current) && !retried_keys_.empty()) retried_keys_.erase(key_text(in));
    if (is_current) return resolve(in, hash.has_value(), response);

    // The left row has changed since it subscribed. Its next response follows, so no record is lost.
    if (hash) check_row_is_stable(in.key, *hash);
    if (join_.kind == join_kind::inner && (is_retry || !response.right_value)) {
      retry(in, hash, std::max(in.timestamp_ms, row_ms));
    }
  }

 private:
  /// The last 32 bits of its hash identify the response to a retry, also after a restart.
  static row_hash mark_as_retry(row_hash hash) {
    hash.second = (hash.second & 0xFFFF'FFFF'0000'0000ULL) | 0x7274'7279U;
    return hash;
  }

  [[nodiscard]] std::string key_text(const untyped_record& in) {
    return std::string(as_text(*key_bytes_.write(in.key)));
  }

  /// A table without a store of its own computes its rows, so they haven't been through the serde.
  [[nodiscard]] bool is_for_row(row_hash responded, row_hash current) {
    return responded == current || responded == mark_as_retry(current) ||
           responded == hasher_.as_stored(left_row_->get());
  }

  /// Otherwise every response would be dropped, and the join would stay empty without saying why.
  void check_row_is_stable(const void* key, row_hash hash) {
    std::int64_t row_ms = -1;
    if (reader_->get(key, *left_row_, row_ms) && hasher_.of(left_row_->get()) == hash) return;
    throw record_refused(
        "a left row of a foreign-key join has other bytes at each read: its serde and the functions before the join "
        "must be deterministic");
  }

  void resolve(const untyped_record& in, bool has_row, const subscription_response& response) {
    untyped_record out = in;
    out.value = nullptr;
    if (has_row && (response.right_value || join_.kind == join_kind::left)) {
      read_stored(*right_row_, response.right_value ? std::optional(as_bytes(*response.right_value)) : std::nullopt);
      out.value = join_.how.join(in.key, left_row_->get(), right_row_->get(), *result_);
    }
    here().forward_to(to_result, out);
  }

  void retry(const untyped_record& in, std::optional<row_hash> hash, std::int64_t timestamp_ms) {
    untyped_record out{.key = in.key, .timestamp_ms = timestamp_ms, .headers = in.headers};
    const void* foreign_key = hash ? join_.choose({.key = in.key, .value = left_row_->get()}, *foreign_key_) : nullptr;
    if (!hash || foreign_key == nullptr) return here().forward_to(to_result, out);
    const row_subscription subscription{.hash = mark_as_retry(*hash),
                                        .kind = subscription_kind::respond_always,
                                        .left_key = key_text(in),
                                        .left_partition = left_partition_of(here())};
    // One retry at a time is enough: its response is either used or retried again.
    if (!retried_keys_.insert(subscription.left_key).second) return;
    out.key = foreign_key;
    out.value = &subscription;
    here().forward_to(to_subscriptions, out);
  }

  foreign_key_join join_;
  std::shared_ptr<table_rows> left_;
  row_hasher hasher_;
  value_writer key_bytes_;
  std::unique_ptr<any_value> left_row_;
  std::unique_ptr<any_value> right_row_;
  std::unique_ptr<any_value> foreign_key_;
  std::unique_ptr<any_value> result_;
  std::unique_ptr<row_reader> reader_;
  /// Left keys with a retry in flight.
  std::unordered_set<std::string> retried_keys_;
};

template <typename Processor>
processor_supplier supply_from_plan(foreign_key_plan_ptr plan) {
  return [plan = std::move(plan)] { return std::make_unique<Processor>(*plan); };
}

/// Kafka's names, in the order in which they use up numbers.
struct foreign_key_names {
  foreign_key_names(topology& in, const std::string& step, const std::string& result_store) {
    const auto name = [&](std::string_view prefix, std::string_view suffix) {
      return name_step(in, prefix, step.empty() ? "" : fmt::format("{}{}", step, suffix));
    };
    constexpr std::string_view registration = "KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-";
    constexpr std::string_view subscription_processor = "KTABLE-FK-JOIN-SUBSCRIPTION-PROCESSOR-";
    subscription_topic = name(registration, "-subscription-registration") + "-topic";
    sender = name(registration, "-subscription-registration-processor");
    subscription_sink = name("KTABLE-SINK-", "-subscription-registration-sink");
    subscription_source = name("KTABLE-SOURCE-", "-subscription-registration-source");
    store = name("KTABLE-FK-JOIN-SUBSCRIPTION-STATE-STORE-", "-subscription-store");
    keeper = name(subscription_processor, "-subscription-receive");
    responder = name(subscription_processor, "-subscription-join-foreign");
    notifier = name(subscription_processor, "-foreign-join-subscription");
    response_topic = name("KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-", "-subscription-response") + "-topic";
    response_sink = name("KTABLE-SINK-", "-subscription-response-sink");
    response_source = name("KTABLE-SOURCE-", "-subscription-response-source");
    resolver = name("KTABLE-FK-JOIN-SUBSCRIPTION-RESPONSE-RESOLVER-PROCESSOR-", "-subscription-response-resolver");
    output = name("KTABLE-FK-JOIN-OUTPUT-", "-result");
    subscription_topic = derive_name(in.parts(), subscription_topic, result_store, "-subscription-registration-topic");
    store = derive_name(in.parts(), store, result_store, "-subscription-store");
    response_topic = derive_name(in.parts(), response_topic, result_store, "-subscription-response-topic");
  }

  std::string subscription_topic, sender, subscription_sink, subscription_source, store, keeper, responder, notifier,
      response_topic, response_sink, response_source, resolver, output;
};

sink_spec subscription_sink_of(const foreign_key_plan& plan, const std::string& topic) {
  sink_spec out{.topic = topic, .key = plan.right_key, .value = make_serde<row_subscription>(row_subscription_serde())};
  if (!plan.join.right_partition_of) return out;
  out.partition_of = [choose = plan.join.right_partition_of, keys = plan.right_key](const untyped_record& record,
                                                                                    std::int32_t partitions) {
    value_writer key(keys);
    return record.key == nullptr ? partition_id(0) : choose(*key.write(record.key), partitions);
  };
  return out;
}

sink_spec response_sink_of(const std::string& topic) {
  return {.topic = topic,
          .key = make_serde<std::string>(),
          .value = make_serde<subscription_response>(subscription_response_serde()),
          .partition_of = [](const untyped_record& record, std::int32_t) {
            return partition_id(join_message_of<subscription_response>(record).left_partition);
          }};
}

}  // namespace

table_position join_by_foreign_key(const table_position& left, const table_position& right, foreign_key_join join,
                                   const store_options& options) {
  topology& in = *left.at.in;
  const foreign_key_names names(in, options.step, options.name);
  if (left.at.in != right.at.in) in.add_mistake("a join needs streams and tables of one builder");
  if (!left.at.value || !right.at.value) {
    in.add_mistake(fmt::format("{}: a foreign-key join needs serdes for the values of both tables", names.output));
  }
  for (const window_origin* windows : windows_above(in.parts(), left.at.node)) {
    if (windows->size_ms == unlimited_windows::size_ms || std::ranges::count(left.rows->stores(), windows->store) == 0)
      continue;
    in.parts().warnings.push_back(
        fmt::format("{} misses the windows that expire from store {} before the other table responds: call "
                    "to_stream().to_table() before the join",
                    names.output, windows->store));
  }
  right.rows->send_old_values(true);
  left.rows->send_old_values(true);
  const auto plan = std::make_shared<const foreign_key_plan>(foreign_key_plan{.join = std::move(join),
                                                                              .left = left.rows,
                                                                              .right = right.rows,
                                                                              .left_key = left.at.key,
                                                                              .left_value = left.at.value,
                                                                              .right_key = right.at.key,
                                                                              .right_value = right.at.value,
                                                                              .subscription_store = names.store});
  // All topics of the right table must put a key into the same partition.
  copartition(in, right.at.node, right.at.node);
  if (!plan->join.right_partition_of) partition_for_lookups(in, right.at.node);

  const sink_spec subscriptions = subscription_sink_of(*plan, names.subscription_topic);
  in.add_internal_topic({.name = subscriptions.topic, .partitioned_like = right.at.node});
  in.add_processor(names.sender, supply_from_plan<subscription_sender>(plan), {left.at.node});
  in.add_sink(names.subscription_sink, subscriptions, {names.sender});
  in.add_source(names.subscription_source,
                {.topics = {subscriptions.topic}, .key = plan->right_key, .value = subscriptions.value});
  store_spec store = make_key_value_store(names.store);
  store.format = "a store of a foreign-key join's subscriptions";
  in.add_store(std::move(store));
  in.add_processor(names.keeper, supply_from_plan<subscription_keeper>(plan), {names.subscription_source},
                   {names.store});
  in.add_processor(names.responder, supply_from_plan<subscription_responder>(plan), {names.keeper},
                   right.rows->stores());
  in.add_processor(names.notifier, supply_from_plan<subscriber_notifier>(plan), {right.at.node}, {names.store});

  const sink_spec responses = response_sink_of(names.response_topic);
  in.add_internal_topic({.name = responses.topic, .partitioned_like = left.at.node});
  in.add_sink(names.response_sink, responses, {names.responder, names.notifier});
  in.add_source(names.response_source, {.topics = {responses.topic}, .key = plan->left_key, .value = responses.value});
  in.add_processor(names.resolver, supply_from_plan<response_resolver>(plan), {names.response_source},
                   left.rows->stores());
  table_position out =
      add_table_node({.in = left.at.in, .node = names.output, .key = plan->left_key, .value = plan->join.value},
                     names.resolver, name_table_store(in, "KTABLE-FK-JOIN-OUTPUT-", options), options);
  // The edge for retries. The sink doesn't list the resolver as a parent, so `describe()` stays Kafka's.
  if (const auto resolver = in.parts().nodes.find(names.resolver); resolver != in.parts().nodes.end()) {
    resolver->second.children.push_back(names.subscription_sink);
  }
  return out;
}

}  // namespace moldau::streams
