// The queries as a user would write them. NexmarkQueries.java has the same ones on Kafka Streams.

#include "bench/streams/nexmark/queries.hpp"

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "bench/streams/nexmark/events.hpp"

namespace moldau::bench::nexmark {
namespace {

namespace ms = moldau::streams;
using std::chrono::milliseconds;

template <typename V>
using by_id = ms::stream<std::int64_t, V>;
using id_in_window = ms::windowed<std::int64_t>;

constexpr milliseconds window_size{window_size_ms};
constexpr milliseconds window_advance{window_advance_ms};

/// Counts the input. The commit after its last record sends the remaining partial results without a wait.
template <typename V>
class input_counter final : public ms::record_processor<std::int64_t, V> {
 public:
  explicit input_counter(progress* so_far) : so_far_(so_far) {}
  void on_record(const ms::record<std::int64_t, V>&) override {
    if (so_far_->count_input()) this->here().request_commit();
  }

 private:
  progress* so_far_;
};

template <typename V>
by_id<V> read_counted(ms::builder& flow, const std::string& topic, progress& so_far) {
  by_id<V> events = flow.stream<std::int64_t, V>(topic);
  events.template process<input_counter<V>>({}, &so_far);
  return events;
}

/// Makes the window's start the record's key and timestamp.
template <typename V>
class key_by_window final : public ms::record_processor<id_in_window, V, std::int64_t, V> {
 public:
  void on_record(const ms::record<id_in_window, V>& in) override {
    this->forward(in.key.start_ms, in.value, in.key.start_ms);
  }
};

std::int64_t score_of(const bid& each) {
  return each.price;
}
std::int64_t score_of(const bid_count& each) {
  return each.bids;
}

/// Keeps all entries with the highest score.
template <typename V>
void add_if_highest(std::vector<V>& highest, const V& next) {
  if (!highest.empty() && score_of(next) > score_of(highest.front())) highest.clear();
  if (highest.empty() || score_of(next) == score_of(highest.front())) highest.push_back(next);
}

/// The highest of each window's partial results, by the window's start. The starts are `advance` apart.
template <typename V>
by_id<V> highest_of_windows(const ms::stream<id_in_window, V>& partial, milliseconds advance, progress& so_far) {
  return partial.template process<key_by_window<V>>()
      .group_by_key()
      .windowed(ms::tumbling(advance).grace(std::chrono::seconds(0)))
      .emit_on_close()
      .aggregate(std::vector<V>(),
                 [&so_far](std::vector<V>& highest, const V& next) {
                   so_far.count_partial_result();
                   add_if_highest(highest, next);
                 })
      .to_stream()
      .flat_map_values([](const std::vector<V>& highest) { return highest; })
      .select_key([](const id_in_window& key, const V&) { return key.key; });
}

/// Query 1: each bid in euros.
by_id<bid> convert_currency(const by_id<bid>& bids) {
  return bids.map_values([](bid each) {
    each.price = each.price * 908 / 1000;
    return each;
  });
}

/// Query 3: auctions of category 10 by sellers in Oregon, Idaho and California. Either side may come first.
by_id<local_item> find_local_items(const by_id<auction>& auctions, const by_id<person>& persons) {
  const auto sellers =
      persons.filter([](const person& each) { return each.state == "OR" || each.state == "ID" || each.state == "CA"; })
          .map_values([](const person& each) { return local_item{each.name, each.city, each.state}; });
  return auctions.filter([](const auction& each) { return each.category == 10; })
      .map_values([](const auction& each) { return each.id; })
      .join(
          sellers,
          [](std::int64_t id, const local_item& seller) {
            return local_item{seller.name, seller.city, seller.state, id};
          },
          ms::within(std::chrono::minutes(10)).grace(std::chrono::seconds(0)));
}

/// Query 5: the auctions with the most bids in each hopping window.
by_id<bid_count> find_hot_items(const by_id<bid>& bids, progress& so_far) {
  const auto counts = bids.group_by_key()
                          .windowed(ms::hopping(window_size, window_advance).grace(std::chrono::seconds(0)))
                          .emit_on_close()
                          .count()
                          .to_stream()
                          .map_values([](const id_in_window& key, std::int64_t n) { return bid_count{key.key, n}; });
  return highest_of_windows(counts, window_advance, so_far);
}

/// Query 7: the highest bids of each tumbling window. Only each auction's highest go through the repartition topic.
by_id<bid> find_highest_bids(const by_id<bid>& bids, progress& so_far) {
  const auto of_auctions = bids.group_by_key()
                               .windowed(ms::tumbling(window_size).grace(std::chrono::seconds(0)))
                               .emit_on_close()
                               .aggregate(std::vector<bid>(), [](std::vector<bid>& highest,
                                                                 const bid& next) { add_if_highest(highest, next); })
                               .to_stream()
                               .flat_map_values([](const std::vector<bid>& highest) { return highest; });
  return highest_of_windows(of_auctions, window_size, so_far);
}

/// A person in one window. The name is empty unless the person registered in it.
struct activity {
  std::string name;
  std::int64_t auctions = 0;

  static auto fields(auto& a) { return std::tie(a.name, a.auctions); }
};

/// Query 8: persons who registered and opened an auction in the same tumbling window.
by_id<new_seller> find_new_sellers(const by_id<auction>& auctions, const by_id<person>& persons) {
  return auctions.map_values([](const auction&) { return activity{"", 1}; })
      .merge(persons.map_values([](const person& each) { return activity{each.name, 0}; }))
      .group_by_key()
      .windowed(ms::tumbling(window_size).grace(std::chrono::seconds(0)))
      .emit_on_close()
      .reduce([](const activity& sum, const activity& next) {
        return activity{sum.name.empty() ? next.name : sum.name, sum.auctions + next.auctions};
      })
      .to_stream()
      .filter([](const activity& sum) { return !sum.name.empty() && sum.auctions > 0; })
      .map([](const id_in_window& key, const activity& sum) {
        return std::pair(key.key, new_seller{sum.name, key.start_ms});
      });
}

}  // namespace

void describe_query(ms::builder& flow, const arguments& given, progress& so_far) {
  const std::string query = given.text("topology");
  const std::string out = given.text("output");
  if (query == "q3" || query == "q8") {
    const auto auctions = read_counted<auction>(flow, given.text("input"), so_far);
    const auto persons = read_counted<person>(flow, given.text("second"), so_far);
    return query == "q3" ? find_local_items(auctions, persons).to(out) : find_new_sellers(auctions, persons).to(out);
  }
  const auto bids = read_counted<bid>(flow, given.text("input"), so_far);
  if (query == "q1") return convert_currency(bids).to(out);
  if (query == "q5") return find_hot_items(bids, so_far).to(out);
  if (query == "q7") return find_highest_bids(bids, so_far).to(out);
  give_up("there is no query " + query);
}

}  // namespace moldau::bench::nexmark
