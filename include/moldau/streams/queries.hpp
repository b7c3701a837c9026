#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/streams/application.hpp"
#include "moldau/streams/query_service.hpp"
#include "moldau/streams/query_types.hpp"

/// Reads of a running application's stores: Kafka's interactive queries.
///
///     const auto counts = ms::key_value_reader<std::string, std::int64_t>::open(app, "words").value();
///     result<std::optional<std::int64_t>> count = counts.find("river").get();
///
/// A reader is cheap to copy, any number of threads may use it at once, and it stays valid across rebalances. With
/// `guarantee::exactly_once` queries see committed values only; otherwise they see the latest ones.
///
/// Callbacks and resumptions run on the application's query thread, where they delay other queries but no processing.
/// On the application's own threads (in a processor or a callback) `get()` refuses to wait: use `then`.
///
/// Errors of every query: `query_errc::try_again`; `query_errc::other_instance`; `errc::closed` once the application
/// has stopped; `errc::invalid_argument`; the serdes'.
namespace moldau::streams {

/// The functions that all readers share. `K` and `V` must be the types that the store is written with.
template <typename Reader, typename K, typename V>
class store_reader {
 public:
  /// `store` is the `store_options::name` of a table or an aggregate, or the name of a processor's store. Errors:
  /// `errc::invalid_argument` if the topology has no such store or one of another kind, or for a timeout below 1 ms.
  [[nodiscard]] static result<Reader> open(const application& app, std::string store, reader_options<K> options = {}) {
    static_assert(has_serde<K> && has_serde<V>, "open: key and value need a moldau::serde of their types");
    return open(app, std::move(store), serde<K>{}, serde<V>{}, std::move(options));
  }
  /// The same with other serdes than the types' own.
  template <serde_for<K> KeySerde, serde_for<V> ValueSerde>
  [[nodiscard]] static result<Reader> open(const application& app, std::string store, KeySerde keys, ValueSerde values,
                                           reader_options<K> options = {}) {
    std::shared_ptr<detail::query_service> service = app.query_service();
    MOLDAU_TRY(service->check_store(store, Reader::kind));
    if (options.timeout_ms < 1) return fail(errc::invalid_argument, "a reader's timeout_ms must be above 0");
    serde_ptr key_serde = make_serde<K>(std::move(keys));
    if constexpr (serde_with_context<KeySerde, K>) {
      // It counts as a source's, because a query only reads.
      static_cast<const detail::context_serde&>(*key_serde)
          .bind({.store_topic = app.metrics().application_id + "-" + store + "-changelog",
                 .is_key = true,
                 .is_source_serde = true});
    }
    Reader out;
    out.shared_ = std::make_shared<const shared>(shared{.service = std::move(service),
                                                        .store = std::move(store),
                                                        .keys = std::move(key_serde),
                                                        .values = make_serde<V>(std::move(values)),
                                                        .options = std::move(options)});
    return out;
  }

  /// A reader of one partition alone: for the local part of a range, or for a store whose keys aren't those that its
  /// input is partitioned by.
  [[nodiscard]] Reader in_partition(partition_id partition) const {
    Reader out;
    out.shared_ = shared_;
    out.partition_ = partition;
    return out;
  }

  /// The instances that hold the key's partition; `active` is set. Doesn't wait. Errors: `query_errc::try_again`
  /// before the first rebalance and while the task moves; `errc::closed`; `errc::invalid_argument`.
  [[nodiscard]] result<partition_hosts> host_of(const K& key) const {
    MOLDAU_TRY_ASSIGN(const detail::raw_query query, query_of(key));
    MOLDAU_TRY_ASSIGN(std::vector<partition_hosts> found, shared_->service->hosts_of(shared_->store, query.partition));
    if (!found.front().active) return fail(query_errc::try_again, "the key's task is moving: try again");
    return std::move(found.front());
  }
  /// The same for every partition, in order; `active` is empty for a task that moves. A global store has one
  /// partition, which is local.
  [[nodiscard]] result<std::vector<partition_hosts>> hosts() const {
    return shared_->service->hosts_of(shared_->store, partition_);
  }

 protected:
  using decoder = detail::row_decoder<K, V>;

  store_reader() = default;

  [[nodiscard]] detail::raw_query unbounded_query() const {
    return {.store = shared_->store,
            .kind = Reader::kind,
            .partition = partition_,
            .allow_stale = shared_->options.allow_stale,
            .timeout_ms = shared_->options.timeout_ms};
  }

  [[nodiscard]] result<detail::raw_query> query_between(const std::optional<K>& from,
                                                        const std::optional<K>& to) const {
    detail::raw_query out = unbounded_query();
    if (from) {
      MOLDAU_TRY_ASSIGN(out.from, detail::write_query_key(*shared_->keys, pointer_to(*from)));
    }
    if (to) {
      MOLDAU_TRY_ASSIGN(out.to, detail::write_query_key(*shared_->keys, pointer_to(*to)));
    }
    return out;
  }

  [[nodiscard]] result<detail::raw_query> query_of(const K& key) const {
    detail::raw_query out = unbounded_query();
    MOLDAU_TRY_ASSIGN(out.from, detail::write_query_key(*shared_->keys, pointer_to(key)));
    out.to = out.from;
    if (partition_) return out;
    detail::partition_chooser choose;
    if (shared_->options.partitioner) {
      choose = [&](std::int32_t partitions) { return shared_->options.partitioner(key, partitions); };
    }
    MOLDAU_TRY_ASSIGN(out.partition, shared_->service->partition_of(out.store, as_bytes(*out.from), choose));
    return out;
  }

  /// `decode` turns a raw row into a `result<Row>`.
  template <typename Row, typename Decode>
  async<std::optional<Row>> read_row(const K& key, std::int64_t time_ms, Decode decode) const {
    result<detail::raw_query> query = query_of(key);
    if (query) {
      query->is_lookup = true;
      query->times = {.from_ms = time_ms, .to_ms = time_ms};
    }
    using outcome = result<std::optional<Row>>;
    return submit<std::optional<Row>>(std::move(query), [decode](decoder& with, detail::raw_page& found) -> outcome {
      if (found.rows.empty()) return outcome(std::in_place);
      MOLDAU_TRY_ASSIGN(Row row, decode(with, found.rows.front()));
      return outcome(std::in_place, std::in_place, std::move(row));
    });
  }

  template <typename Row, typename Decode>
  async<page<Row>> read_page(result<detail::raw_query> query, time_span times, page_request paging,
                             Decode decode) const {
    if (query) {
      query->times = times;
      query->paging = std::move(paging);
    }
    return submit<page<Row>>(std::move(query), [decode](decoder& with, detail::raw_page& found) -> result<page<Row>> {
      page<Row> out{.next = std::move(found.next)};
      out.rows.reserve(found.rows.size());
      for (const detail::raw_row& each : found.rows) {
        MOLDAU_TRY_ASSIGN(Row row, decode(with, each));
        out.rows.push_back(std::move(row));
      }
      return out;
    });
  }

  static result<V> decode_value(decoder& with, const detail::raw_row& row) { return with.value_of(row); }

 private:
  struct shared {
    std::shared_ptr<detail::query_service> service;
    std::string store;
    serde_ptr keys;
    serde_ptr values;
    reader_options<K> options;
  };

  template <typename T, typename Convert>
  async<T> submit(result<detail::raw_query> query, Convert convert) const {
    const promise<T> done = shared_->service->template make_promise<T>();
    async<T> out = done.get_async();
    if (!query) {
      done.set(std::unexpected(std::move(query).error()));
      return out;
    }
    shared_->service->submit(*std::move(query), [done, convert, keys = shared_->keys, values = shared_->values,
                                                 store = shared_->store](result<detail::raw_page> found) {
      if (!found) {
        done.set(std::unexpected(std::move(found).error()));
        return;
      }
      decoder with(*keys, *values, store);
      done.set(convert(with, *found));
    });
    return out;
  }

  std::shared_ptr<const shared> shared_;
  std::optional<partition_id> partition_;
};

/// Reads a table, a global table, an aggregate without windows, or a processor's key-value store. Of a versioned store
/// it reads the latest values.
template <typename K, typename V>
class key_value_reader : public store_reader<key_value_reader<K, V>, K, V> {
  using base = store_reader<key_value_reader, K, V>;
  friend base;
  static constexpr detail::reader_kind kind = detail::reader_kind::key_value;
  key_value_reader() = default;

 public:
  using row = key_value_row<K, V>;

  /// Nothing if the key has no row.
  async<std::optional<V>> find(const K& key) const { return this->template read_row<V>(key, 0, &base::decode_value); }
  /// Rows with `from <= key <= to`, compared as bytes; a bound that is left out doesn't limit. This instance must hold
  /// every partition: otherwise see `in_partition`.
  async<page<row>> range(const std::optional<K>& from, const std::optional<K>& to, page_request paging = {}) const {
    return this->template read_page<row>(this->query_between(from, to), {}, std::move(paging), &decode_row);
  }
  /// Rows whose keys' bytes begin with `prefix`, as `range`.
  async<page<row>> with_prefix(std::string prefix, page_request paging = {}) const {
    detail::raw_query query = this->unbounded_query();
    query.to = detail::key_after_prefix(prefix);
    query.from = std::move(prefix);
    query.is_prefix = true;
    return this->template read_page<row>(std::move(query), {}, std::move(paging), &decode_row);
  }
  /// The range without bounds.
  async<page<row>> all(page_request paging = {}) const { return range(std::nullopt, std::nullopt, std::move(paging)); }

 private:
  static result<row> decode_row(typename base::decoder& with, const detail::raw_row& from) {
    MOLDAU_TRY_ASSIGN(K key, with.key_of(from));
    MOLDAU_TRY_ASSIGN(V value, with.value_of(from));
    return row{.key = std::move(key), .value = std::move(value), .timestamp_ms = from.timestamp_ms};
  }
};

/// Reads an aggregate in tumbling, hopping, sliding or unlimited windows. `K` is the key without its window. Windows
/// are kept for `store_options::retention_ms`.
template <typename K, typename V>
class window_reader : public store_reader<window_reader<K, V>, K, V> {
  using base = store_reader<window_reader, K, V>;
  friend base;
  static constexpr detail::reader_kind kind = detail::reader_kind::window;
  window_reader() = default;

 public:
  using row = window_row<K, V>;

  /// Nothing if the key has no window with this start.
  async<std::optional<V>> find(const K& key, std::int64_t start_ms) const {
    return this->template read_row<V>(key, start_ms, &base::decode_value);
  }
  /// The key's windows that start within `starts`, earliest first.
  async<page<row>> fetch(const K& key, time_span starts = {}, page_request paging = {}) const {
    return this->template read_page<row>(this->query_of(key), starts, std::move(paging), &decode_row);
  }
  /// The same for the keys with `from <= key <= to`, as `key_value_reader::range`.
  async<page<row>> range(const std::optional<K>& from, const std::optional<K>& to, time_span starts = {},
                         page_request paging = {}) const {
    return this->template read_page<row>(this->query_between(from, to), starts, std::move(paging), &decode_row);
  }

 private:
  static result<row> decode_row(typename base::decoder& with, const detail::raw_row& from) {
    MOLDAU_TRY_ASSIGN(K key, with.key_of(from));
    MOLDAU_TRY_ASSIGN(V value, with.value_of(from));
    return row{
        .key = std::move(key), .start_ms = from.start_ms, .value = std::move(value), .timestamp_ms = from.timestamp_ms};
  }
};

/// Reads an aggregate in sessions. `K` is the key without its session.
template <typename K, typename V>
class session_reader : public store_reader<session_reader<K, V>, K, V> {
  using base = store_reader<session_reader, K, V>;
  friend base;
  static constexpr detail::reader_kind kind = detail::reader_kind::session;
  session_reader() = default;

 public:
  using row = session_row<K, V>;

  /// The key's sessions that overlap `times`, ordered by their ends.
  async<page<row>> fetch(const K& key, time_span times = {}, page_request paging = {}) const {
    return this->template read_page<row>(this->query_of(key), times, std::move(paging), &decode_row);
  }
  /// The same for the keys with `from <= key <= to`, as `key_value_reader::range`.
  async<page<row>> range(const std::optional<K>& from, const std::optional<K>& to, time_span times = {},
                         page_request paging = {}) const {
    return this->template read_page<row>(this->query_between(from, to), times, std::move(paging), &decode_row);
  }

 private:
  static result<row> decode_row(typename base::decoder& with, const detail::raw_row& from) {
    MOLDAU_TRY_ASSIGN(K key, with.key_of(from));
    MOLDAU_TRY_ASSIGN(V value, with.value_of(from));
    return row{.key = std::move(key), .start_ms = from.start_ms, .end_ms = from.end_ms, .value = std::move(value)};
  }
};

/// Reads a versioned table.
template <typename K, typename V>
class versioned_reader : public store_reader<versioned_reader<K, V>, K, V> {
  using base = store_reader<versioned_reader, K, V>;
  friend base;
  static constexpr detail::reader_kind kind = detail::reader_kind::versioned;
  versioned_reader() = default;

 public:
  using row = row_version<V>;
  using history_row = row_version<std::optional<V>>;

  /// The version that was valid at `as_of_ms`; by default the latest. Nothing if the key had no row then, or if that
  /// version is older than the store's history.
  async<std::optional<row>> find(const K& key, std::int64_t as_of_ms = std::numeric_limits<std::int64_t>::max()) const {
    return this->template read_row<row>(key, as_of_ms, &decode_row);
  }
  /// The key's versions that were valid at some time within `times`, latest first. A deletion has no value.
  async<page<history_row>> history(const K& key, time_span times = {}, page_request paging = {}) const {
    return this->template read_page<history_row>(this->query_of(key), times, std::move(paging), &decode_history_row);
  }

 private:
  static result<history_row> decode_history_row(typename base::decoder& with, const detail::raw_row& from) {
    history_row out{.value = std::nullopt, .timestamp_ms = from.timestamp_ms};
    if (from.is_deletion) return out;
    MOLDAU_TRY_ASSIGN(V value, with.value_of(from));
    out.value.emplace(std::move(value));
    return out;
  }
  static result<row> decode_row(typename base::decoder& with, const detail::raw_row& from) {
    MOLDAU_TRY_ASSIGN(V value, with.value_of(from));
    return row{.value = std::move(value), .timestamp_ms = from.timestamp_ms};
  }
};

}  // namespace moldau::streams
