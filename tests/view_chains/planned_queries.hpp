#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <mutex>

#include "moldau/testing/fake_broker.hpp"
#include "random_chain.hpp"
#include "sql/views/dataflow.hpp"
#include "sql/views/runner/definition.hpp"

namespace moldau::views::test {

template <typename Clock>
std::int64_t now_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch()).count();
}

inline std::int64_t wall_ms() {
  return now_ms<std::chrono::system_clock>();
}

/// A dataflow keeps nothing between two steps, so one can serve many views in turn.
struct shared_dataflow final : state {
  std::optional<std::string_view> get(std::string_view key) override { return target->get(key); }
  void put(std::string_view key, std::string_view value) override { target->put(key, value); }
  void erase(std::string_view key) override { target->erase(key); }
  void walk(std::string_view from, std::string_view to, const visitor& visit) override {
    target->walk(from, to, visit);
  }

  state* target = nullptr;
  std::optional<dataflow> operators;
};

/// Planning a query and opening its SQL engine cost more than a whole chain's run, so all chains share both.
class planned_queries {
 public:
  planned_queries() {
    for (const char* const topic : {"input0", "input1"}) {
      cluster_.create_topic({.name = topic, .configs = {}}).value();
      testing::fake_record sample;
      sample.key = R"({"k":1})";
      sample.value = R"({"k":1,"v":1,"t":1})";
      cluster_.append({topic, partition_id(0)}, sample).value();
    }
  }

  /// Call it for all chains before the first one runs.
  void plan_chain(const random_chain& chain) {
    for (const chain_view& view : chain.views) add_template(print_template(chain, view, 1));
    add_template(print_template(chain, chain.views[chain.changed_index], 2));
  }

  /// The definition of the view, as of now.
  result<definition> define(const random_chain& chain, const chain_view& view, int version, client::admin& admin) {
    definition out = templates_.at(print_template(chain, view, version));
    out.revision = version;
    out.created_ms = wall_ms();
    out.begins.clear();
    out.ends.clear();
    for (std::size_t i = 0; i < out.inputs.size(); ++i) {
      input_topic& input = out.inputs[i];
      input.name = view.inputs.at(input.name == "input0" ? 0 : 1);
      input.is_view = out.plan.inputs[i].request.is_plain_name = chain.find_view(input.name) != nullptr;
      if (is_table(input.name)) input.layout = mark_captured(*input.layout);
      MOLDAU_TRY_ASSIGN(const auto topic, describe_topic(admin, input.name));
      input.id = topic.value().id;
      MOLDAU_TRY_ASSIGN(const positions ends,
                        list_offsets(admin, list_partitions(*topic), client::offset_spec::latest(),
                                     client::isolation::read_committed));
      for (const auto& [partition, end] : ends) {
        out.begins[partition] = offset(0);
        out.ends[partition] = end;
      }
    }
    return out;
  }

  /// The dataflow returns to the others with its last owner.
  std::shared_ptr<shared_dataflow> borrow(const plan& planned, state& stored) {
    std::unique_ptr<shared_dataflow> found;
    if (const std::scoped_lock lock(pool_mutex_); auto idle = pool_.extract(planned.operators))
      found = std::move(idle.mapped());
    if (!found) {
      found = std::make_unique<shared_dataflow>();
      found->operators.emplace(dataflow::open(planned, *found).value());
    }
    found->target = &stored;
    return {found.release(), [this, key = planned.operators](shared_dataflow* returned) {
              const std::scoped_lock lock(pool_mutex_);
              pool_.emplace(key, returned);
            }};
  }

 private:
  static std::shared_ptr<const sql::topic_layout> mark_captured(sql::topic_layout layout) {
    std::ranges::find(layout.columns, "k", &sql::column::name)->history.presence = sql::column_presence::present;
    return std::make_shared<sql::topic_layout>(std::move(layout));
  }

  static std::string print_template(const random_chain& chain, const chain_view& view, int version) {
    std::vector<std::string> inputs;
    for (const std::string& input : view.inputs) {
      const std::string name = fmt::format("input{}", inputs.size());
      inputs.push_back(chain.has_key(input) ? fmt::format("latest('{}')", name) : name);
    }
    return print_query(view.form, inputs, version);
  }

  void add_template(const std::string& text) {
    if (templates_.contains(text)) return;
    const client::client_options options{.bootstrap_servers = cluster_.bootstrap_servers()};
    client::admin admin = client::admin::make(options).value();
    templates_[text] = define_view({.consumer = {.client = options}}, admin, {text}, wall_ms(), {}).value();
  }

  testing::fake_broker cluster_ = testing::fake_broker::start().value();
  std::map<std::string, definition> templates_;
  std::mutex pool_mutex_;
  std::multimap<std::string, std::unique_ptr<shared_dataflow>> pool_;
};

}  // namespace moldau::views::test
