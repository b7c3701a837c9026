#pragma once

#include <future>

#include "connect/converters/registry_converter.hpp"
#include "core/http/client.hpp"
#include "core/rt/loop_thread.hpp"
#include "moldau/client/io_thread.hpp"
#include "moldau/testing/fake_broker.hpp"
#include "samples.hpp"
#include "server/registry/service.hpp"

namespace moldau::registry_tests {

/// A registry on a real socket, with its topic in a fake broker.
class RegistryClients : public ::testing::Test {
 protected:
  void SetUp() override {
    const rt::endpoint broker = must(http::parse_server("http://" + brokers_.bootstrap_servers().front()));
    on_loop([&]() -> rt::task<void> {
      const auto connect = [this](rt::endpoint to, peer::connection_options options) {
        return peer::connection::open(world(), std::move(to), std::move(options));
      };
      service_.emplace(world(), registry::service::options{.topic = {.bootstrap = broker, .connect = connect},
                                                           .users = {{"ada", "p@ss"}}});
      must(service_->listen({.host = "127.0.0.1"}));
      address_ = service_->local().to_string();
      co_return;
    });
  }
  void TearDown() override { stop_registry(); }

  void stop_registry() {
    on_loop([&]() -> rt::task<void> {
      if (service_) co_await service_->stop();
      service_.reset();
    });
  }

  [[nodiscard]] connect::properties login() const {
    return {{"schema.registry.url", "http://ada:p%40ss@" + address_}, {"max.retries", "0"}};
  }
  [[nodiscard]] schema::registry_client client() const { return must(schema::registry_client::make(login())); }

  [[nodiscard]] result<std::unique_ptr<connect::registry_converter>> converter(format type,
                                                                               connect::properties more = {}) const {
    more.merge(login());
    auto out = std::make_unique<connect::registry_converter>(type);
    MOLDAU_TRY(out->configure(connect::settings(connect::registry_converter::definition_of(type), more), false));
    return out;
  }

  const connect::schema row_ = connect::schema::structure("shop.Row").field("a", connect::schema::int32());
  const connect::value one_ = connect::value::structure(row_, {1});
  std::string address_;

 private:
  [[nodiscard]] rt::world& world() const { return thread_->loop()->world(); }

  void on_loop(const std::function<rt::task<void>()>& work) {
    std::promise<void> done;
    auto finished = done.get_future();
    world().post([&] {
      rt::spawn([](rt::task<void> running, std::promise<void> to) -> rt::task<void> {
        co_await std::move(running);
        to.set_value();
      }(work(), std::move(done)));
    });
    finished.get();
  }

  moldau::testing::fake_broker brokers_ = must(moldau::testing::fake_broker::start());
  std::shared_ptr<client::io_thread> thread_ = client::io_thread::start();
  std::optional<registry::service> service_;
};

}  // namespace moldau::registry_tests
