#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>

#include "core/http/client.hpp"
#include "core/http/server.hpp"
#include "core/security/tls/connection.hpp"
#include "core/security/tls/https.hpp"
#include "core/security/tls/partial_reload.hpp"
#include "testing/certificates/certificates.hpp"
#include "testing/sim/simulator.hpp"

namespace moldau::security::tls {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
namespace sim = moldau::testing::sim;

template <typename T>
std::string problem_of(const result<T>& outcome) {
  return outcome ? "no error" : outcome.error().message;
}

std::string stored_file(const std::string& name) {
  std::ifstream in(std::filesystem::path(__FILE__).parent_path() / "stores" / name, std::ios::binary);
  EXPECT_TRUE(in) << name;
  return {std::istreambuf_iterator<char>(in), {}};
}

rt::task<result<void>> send_text(rt::connection& to, std::string text) {
  std::vector<rt::chunk> chunks;
  chunks.emplace_back(shared_bytes::copy_of(as_bytes(text)));
  co_return co_await to.write(std::move(chunks));
}

/// Reads `size` bytes, or to the end of the stream, in reads of random sizes.
rt::task<result<std::string>> receive_text(rt::world& world, rt::connection& from, std::size_t size) {
  std::string all;
  while (all.size() < size) {
    std::string part(std::min<std::size_t>(size - all.size(), 1 + world.random() % (4U << world.random() % 17)), '\0');
    MOLDAU_CO_TRY_ASSIGN(const std::size_t got, co_await from.read_some(std::as_writable_bytes(std::span(part))));
    if (got == 0) break;
    all.append(part, 0, got);
  }
  co_return all;
}

/// Two hosts, and the settings of a working connection between them.
struct tls_pair {
  explicit tls_pair(std::uint64_t seed = 1, const sim::options& faults = sim::calm()) : simulator(seed, faults) {
    use(server, testing::issue(authority, {.subject = {{"CN", "broker"}}, .alternative_names = "DNS:a,IP:10.1.2.3"}));
    server.truststore_pem = client.truststore_pem = authority.certificate;
  }
  static void use(settings& of, const testing::identity& own) {
    of.key_pem = own.key;
    of.certificate_pem = own.certificate;
  }
  result<std::shared_ptr<const context>> load(const settings& chosen, side role) {
    return context::load(server_host.core().files(), chosen, role);
  }
  void save(const std::string& path, const std::string& content) {
    ASSERT_TRUE(server_host.core().files().write_file_atomically(path, as_bytes(content)));
  }

  rt::task<void> accept_plain() {
    const auto listener = server_host.core().net().listen({"", 9093}).value();
    server_socket = (co_await listener->accept()).value();
  }
  rt::task<void> connect_plain() {
    co_await client_host.core().sleep_for(std::chrono::seconds(1));
    client_socket = (co_await client_host.core().net().connect({"a", 9093}, 10'000)).value();
  }
  static rt::task<void> counted(rt::task<void> work, int& finished) {
    co_await std::move(work);
    ++finished;
  }
  void run_both(rt::task<void> on_server, rt::task<void> on_client) {
    int finished = 0;
    server_host.spawn(counted(std::move(on_server), finished));
    client_host.spawn(counted(std::move(on_client), finished));
    ASSERT_TRUE(simulator.run_until([&] { return finished == 2; }));
  }

  rt::task<void> greet_as_server() {
    server_end =
        std::make_unique<connection>(server_host.core(), std::move(server_socket), load(server, side::server).value());
    server_outcome = co_await server_end->handshake(5000);
    if (server_outcome) server_outcome = co_await send_text(*server_end, "hello");
  }
  rt::task<void> greet_as_client() {
    client_end = std::make_unique<connection>(client_host.core(), std::move(client_socket),
                                              load(client, side::client).value(), host_name);
    client_outcome = co_await client_end->handshake(5000);
    if (!client_outcome) co_return;
    const auto greeting = co_await receive_text(client_host.core(), *client_end, 5);
    EXPECT_EQ(greeting.value_or("hello"), "hello");
    if (greeting) co_return;
    client_outcome = std::unexpected(greeting.error());
    client_end->close();
  }
  void dial() { run_both(accept_plain(), connect_plain()); }
  /// Returns the client's error.
  std::string connect() {
    dial();
    run_both(greet_as_server(), greet_as_client());
    return problem_of(client_outcome);
  }

  sim::simulator simulator;
  sim::host& server_host = simulator.add_host("a");
  sim::host& client_host = simulator.add_host("b");
  testing::identity authority = testing::make_authority();
  settings server;
  settings client;
  std::string host_name = "a";
  std::unique_ptr<rt::connection> server_socket;
  std::unique_ptr<rt::connection> client_socket;
  std::unique_ptr<connection> server_end;
  std::unique_ptr<connection> client_end;
  result<void> server_outcome;
  result<void> client_outcome;
};

rt::task<void> exchange_random_chunks(rt::world& world, connection& over, const std::string& sent,
                                      const std::string& expected) {
  const std::shared_ptr<rt::file> file = world.files().open("/segment", rt::open_mode::create).value();
  EXPECT_TRUE(file->write_at(0, as_bytes(sent)));
  rt::gate reading;
  reading.spawn([](rt::world& home, connection& from, const std::string& wanted) -> rt::task<void> {
    const auto got = co_await receive_text(home, from, wanted.size());
    EXPECT_TRUE(got == wanted) << problem_of(got);
  }(world, over, expected));
  std::vector<rt::chunk> chunks;
  for (std::size_t at = 0; at < sent.size();) {
    const std::size_t size = std::min<std::size_t>(sent.size() - at, world.random() % (2U << world.random() % 19));
    if (world.random() % 3 == 0) {
      chunks.emplace_back(rt::file_range{file, at, size});
    } else {
      chunks.emplace_back(shared_bytes::copy_of(as_bytes(sent).subspan(at, size)));
    }
    at += size;
    if (at < sent.size() && world.random() % 6 != 0) continue;
    EXPECT_EQ(problem_of(co_await over.write_from(chunks)), "no error");
    EXPECT_TRUE(chunks.empty());
  }
  co_await reading.drained();
}

TEST(Tls, CarriesMemoryAndFileRangesInBothDirectionsAtOnce) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    SCOPED_TRACE(seed);
    sim::options faults = sim::calm();
    faults.network.short_read = seed % 4 < 2 ? 0.0 : 0.5;
    faults.network.immediate = 0.5;
    tls_pair pair(seed, faults);
    pair.client.tls_1_3 = seed % 2 == 0;
    ASSERT_EQ(pair.connect(), "no error");
    EXPECT_EQ(pair.client_end->protocol(), seed % 2 == 0 ? "TLSv1.3" : "TLSv1.2");
    std::string up(700'000, '\0');
    for (std::size_t i = 0; i < up.size(); ++i) up[i] = static_cast<char>(i * i % 251);
    const std::string down = up.substr(1234);
    pair.run_both(exchange_random_chunks(pair.server_host.core(), *pair.server_end, down, up),
                  exchange_random_chunks(pair.client_host.core(), *pair.client_end, up, down));
    pair.server_end->close();
    EXPECT_EQ(pair.simulator.run(pair.client_host, receive_text(pair.client_host.core(), *pair.client_end, 1)), "");
  }
}

TEST(Tls, LeavesEvictedPagesToAWorker) {
  tls_pair pair(1, sim::calm());
  ASSERT_EQ(pair.connect(), "no error");
  sim::disk& disk = pair.server_host.disk();
  disk.set_unreadable({{.path_prefix = "/segment", .hangs = true}});
  rt::world& server = pair.server_host.core();
  const auto repair =
      server.post_at(server.now() + std::chrono::seconds(5), [&] { disk.set_unreadable(std::nullopt); });
  const std::string text(700'000, 'x');
  pair.run_both(exchange_random_chunks(server, *pair.server_end, text, text),
                exchange_random_chunks(pair.client_host.core(), *pair.client_end, text, text));
  EXPECT_GT(disk.bad_reads(), 0U);
  EXPECT_EQ(disk.path_blocking_core(), "");
}

TEST(Tls, FewStalledReadersKeepALargeBuffer) {
  constexpr std::size_t readers = 100;
  constexpr std::size_t records = 32;
  sim::options small_buffers = sim::calm();
  small_buffers.network.send_buffer_bytes = small_buffers.network.receive_buffer_bytes = 4096;
  tls_pair pair(1, small_buffers);
  std::vector<std::unique_ptr<connection>> server_ends;
  std::vector<std::unique_ptr<connection>> client_ends;
  const std::string text(16 * 1024, 'x');
  const shared_bytes record = shared_bytes::copy_of(as_bytes(text));
  for (std::size_t i = 0; i < readers; ++i) {
    ASSERT_EQ(pair.connect(), "no error");
    client_ends.push_back(std::move(pair.client_end));
    pair.server_host.spawn([](connection& to, std::vector<rt::chunk> chunks) -> rt::task<void> {
      static_cast<void>(co_await to.write(std::move(chunks)));
    }(*server_ends.emplace_back(std::move(pair.server_end)), std::vector<rt::chunk>(records, record)));
  }
  pair.simulator.run_for(std::chrono::seconds(1));
  // A write lets go of each record that it has encrypted. 16 for each reader would take 25 MiB.
  const std::size_t encrypted = readers * records - (static_cast<std::size_t>(record.use_count()) - 1);
  EXPECT_LE(encrypted, (24 + 8 * std::size_t{pair.server_host.core_count()}) * 16 + readers);
  const auto got = pair.simulator.run(
      pair.client_host, receive_text(pair.client_host.core(), *client_ends.back(), records * text.size()));
  EXPECT_TRUE(got == std::string(records * text.size(), 'x')) << problem_of(got);
  pair.server_host.kill();
}

TEST(Tls, DestroyingTheConnectionEndsItsRead) {
  tls_pair pair;
  ASSERT_EQ(pair.connect(), "no error");
  rt::world& world = pair.client_host.core();
  const auto later = world.post_at(world.now() + std::chrono::seconds(1), [&] { pair.client_end.reset(); });
  EXPECT_EQ(pair.simulator.run(pair.client_host, receive_text(world, *pair.client_end, 1)).error().code, errc::closed);
}

TEST(Tls, ChecksHostNamesAndAddresses) {
  tls_pair pair;
  pair.host_name = "10.1.2.3";
  EXPECT_EQ(pair.connect(), "no error");
  for (const char* wrong : {"other", "10.1.2.4"}) {
    pair.host_name = wrong;
    EXPECT_EQ(pair.connect(), fmt::format("the server's certificate 'CN=broker' isn't for the host name '{}' but for "
                                          "DNS:a, IP:10.1.2.3",
                                          wrong));
    EXPECT_EQ(pair.client_outcome.error().code, refused);
    EXPECT_THAT(problem_of(pair.server_outcome), HasSubstr("the client refused our certificate 'CN=broker'"));
  }
  pair.host_name = "a.";
  EXPECT_EQ(pair.connect(), "no error");
  for (const char* unusable : {".", ".a"}) {
    pair.host_name = unusable;
    EXPECT_THAT(pair.connect(), HasSubstr("a certificate can't be checked against the host name"));
  }
  pair.client.verify_host_name = false;
  EXPECT_EQ(pair.connect(), "no error");
}

TEST(Tls, NamesAnExpiredOrUntrustedServerCertificate) {
  tls_pair pair;
  tls_pair::use(pair.server, testing::issue(pair.authority, {.subject = {{"CN", "a"}}, .not_after = 1'600'000'000}));
  EXPECT_EQ(pair.connect(), "the server's certificate 'CN=a' expired on 2020-09-13 12:26:40 UTC");
  tls_pair::use(pair.server, testing::issue(testing::make_authority("Other"), {.subject = {{"CN", "a"}}}));
  EXPECT_THAT(pair.connect(), HasSubstr("isn't trusted: its issuer 'CN=Other' isn't in the trust store"));
  pair.client.verify_certificate = false;
  EXPECT_EQ(pair.connect(), "no error");
  EXPECT_EQ(pair.client_end->peer_name(), std::nullopt);
}

TEST(Tls, SendsIntermediateCertificatesFromAFileInAnyOrder) {
  tls_pair pair;
  const auto middle = testing::issue(pair.authority, {.subject = {{"CN", "Middle"}}, .is_authority = true});
  tls_pair::use(pair.server, testing::issue(middle, {.subject = {{"CN", "a"}}}));
  pair.server.certificate_pem.insert(0, middle.certificate);
  EXPECT_EQ(pair.connect(), "no error");
}

TEST(Tls, ChecksClientCertificatesAsSslClientAuthSays) {
  for (const bool with_1_3 : {true, false}) {
    tls_pair pair;
    pair.client.tls_1_3 = with_1_3;
    pair.server.client_auth = client_auth::requested;
    EXPECT_EQ(pair.connect(), "no error");
    EXPECT_EQ(pair.server_end->peer_name(), std::nullopt);
    pair.server.client_auth = client_auth::required;
    EXPECT_THAT(pair.connect(), HasSubstr("requires a client certificate"));
    EXPECT_THAT(problem_of(pair.server_outcome), HasSubstr("the client sent no certificate"));

    tls_pair::use(pair.client, testing::issue(pair.authority, {.subject = {{"O", "Shop"}, {"CN", "alice"}}}));
    EXPECT_EQ(pair.connect(), "no error");
    EXPECT_EQ(pair.server_end->peer_name(), "CN=alice,O=Shop");

    pair.server.client_auth = client_auth::requested;
    tls_pair::use(pair.client, testing::issue(testing::make_authority("Other"), {.subject = {{"CN", "eve"}}}));
    EXPECT_EQ(pair.connect(), "the server doesn't trust the issuer of our certificate 'CN=eve'");
    EXPECT_EQ(pair.client_outcome.error().code, refused);
    tls_pair::use(pair.client,
                  testing::issue(pair.authority, {.subject = {{"CN", "old"}}, .not_after = 1'600'000'000}));
    EXPECT_THAT(pair.connect(), HasSubstr("expired"));
    EXPECT_THAT(problem_of(pair.server_outcome), HasSubstr("the client's certificate 'CN=old' expired on 2020"));
  }
}

TEST(Tls, TakesJavasNamesOfCipherSuites) {
  tls_pair pair;
  pair.client.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"};
  ASSERT_EQ(pair.connect(), "no error");
  EXPECT_EQ(pair.server_end->cipher_suite(), "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384");
  pair.server.cipher_suites = {"TLS_CHACHA20_POLY1305_SHA256"};
  EXPECT_THAT(pair.connect(), HasSubstr("no TLS version in common"));
  pair.client.cipher_suites = {"TLS_AES_256_GCM_SHA384"};
  EXPECT_THAT(pair.connect(), HasSubstr("no cipher suite in common"));
  pair.client.cipher_suites = {"TLS_MADE_UP"};
  EXPECT_THAT(problem_of(pair.load(pair.client, side::client)), HasSubstr("unknown suite 'TLS_MADE_UP'"));
}

rt::task<void> speak_plainly(rt::world& world, std::unique_ptr<rt::connection> over, std::string text,
                             std::size_t wanted, std::string& response) {
  if (!text.empty()) (void)co_await send_text(*over, std::move(text));
  response = (co_await receive_text(world, *over, wanted)).value_or("");
}

TEST(Tls, NamesAPeerThatDoesNotSpeakTls) {
  tls_pair pair;
  std::string response;
  const auto as_client = [&](std::string text) {
    pair.dial();
    pair.run_both(pair.greet_as_server(), speak_plainly(pair.client_host.core(), std::move(pair.client_socket),
                                                        std::move(text), 999, response));
    return problem_of(pair.server_outcome);
  };
  EXPECT_THAT(as_client(std::string("\0\0\0\x20", 4)), HasSubstr("the client doesn't speak TLS"));
  EXPECT_TRUE(response.starts_with("\x15\x03"));
  EXPECT_THAT(as_client("GET / HTTP/1.1\r\n\r\n"), HasSubstr("plain HTTP"));
  EXPECT_TRUE(response.ends_with("Content-Length: 32\r\n\r\nThis port needs TLS (https://).\n"));
  EXPECT_EQ(as_client(""), "the client didn't finish the TLS handshake within 5000 ms");

  for (const char* reply : {"", "HTTP/1.1 400 Bad Request\r\n"}) {
    pair.dial();
    pair.run_both(speak_plainly(pair.server_host.core(), std::move(pair.server_socket), reply, 4, response),
                  pair.greet_as_client());
    EXPECT_THAT(problem_of(pair.client_outcome), HasSubstr(" speak TLS on this port"));
  }
}

TEST(Tls, ServesHttps) {
  tls_pair pair;
  http::server web(pair.server_host.core(), {.secure = https(pair.load(pair.server, side::server).value())});
  web.route(http::method::get, "/",
            [](const http::request&) -> rt::task<http::response> { co_return http::response{.body = "ok"}; });
  pair.server_host.core().post([&] { EXPECT_TRUE(web.listen({"", 443})); });
  pair.simulator.run_for(std::chrono::seconds(1));
  const auto get = [&](http::secure_layer secure) {
    const auto to = http::parse_url("https://a").value();
    return pair.simulator.run(pair.client_host, http::ask(pair.client_host.core(), to.server, {.target = to.target},
                                                          5000, std::move(secure)));
  };
  EXPECT_EQ(get(https(pair.load(pair.client, side::client).value())).value().body, "ok");
  EXPECT_EQ(get(nullptr).value().status, 400);
  pair.client.truststore_pem = testing::make_authority("Other").certificate;
  EXPECT_THAT(problem_of(get(https(pair.load(pair.client, side::client).value()))), HasSubstr("isn't trusted"));
  pair.simulator.run(pair.server_host, web.stop());
}

TEST(Tls, HttpsTakesUpAReplacedCertificateAndSurvivesABrokenOne) {
  tls_pair pair;
  const auto other_authority = testing::make_authority("Other");
  const auto first = testing::issue(other_authority, {.subject = {{"CN", "a"}}});
  pair.save("/web.pem", first.key + first.certificate);
  rt::world& world = pair.server_host.core();
  http::server web(world, {.secure = reloading_https(world, {.keystore_location = "/web.pem"}, side::server).value()});
  world.post([&] { EXPECT_TRUE(web.listen({"", 443})); });
  const auto get_later = [&] {
    pair.simulator.run_for(std::chrono::seconds(11));
    return problem_of(pair.simulator.run(
        pair.client_host,
        http::ask(pair.client_host.core(), {"a", 443}, {}, 5000, https(pair.load(pair.client, side::client).value()))));
  };
  EXPECT_THAT(get_later(), HasSubstr("isn't trusted"));
  pair.save("/web.pem", pair.server.key_pem + pair.server.certificate_pem);
  EXPECT_EQ(get_later(), "no error");
  pair.save("/web.pem", pair.server.key_pem);
  EXPECT_EQ(get_later(), "no error");
  pair.simulator.run(pair.server_host, web.stop());
}

TEST(Tls, HttpsKeepsItsCertificateIfTheNewOneIsInvalidOrAnotherHosts) {
  tls_pair pair;
  pair.save("/web.pem", pair.server.key_pem + pair.server.certificate_pem);
  rt::world& world = pair.server_host.core();
  http::server web(world, {.secure = reloading_https(world, {.keystore_location = "/web.pem"}, side::server).value()});
  world.post([&] { EXPECT_TRUE(web.listen({"", 443})); });
  const http::secure_layer secure = https(pair.load(pair.client, side::client).value());
  const std::pair<std::string, testing::certificate_request> renewals[] = {
      {"isn't valid yet", {.subject = {{"CN", "a"}}, .alternative_names = "DNS:a", .not_before = 4'000'000'000}},
      {"has expired", {.subject = {{"CN", "a"}}, .alternative_names = "DNS:a", .not_after = 1'000'000'000}},
      {"lacks DNS:", {.subject = {{"CN", "a"}}, .alternative_names = "DNS:elsewhere"}}};
  for (const auto& [fault, wanted] : renewals) {
    const auto next = testing::issue(pair.authority, wanted);
    pair.save("/web.pem", next.key + next.certificate);
    pair.simulator.run_for(std::chrono::seconds(11));
    EXPECT_TRUE(pair.simulator.run(pair.client_host, http::ask(pair.client_host.core(), {"a", 443}, {}, 5000, secure)));
    EXPECT_TRUE(pair.simulator.logs().contains("a", "the new certificate " + fault)) << fault;
  }
  pair.simulator.run(pair.server_host, web.stop());
}

TEST(Tls, AServerNeverTrustsTheSystemsAuthorities) {
  tls_pair pair;
  pair.server.truststore_pem.clear();
  for (const client_auth wanted : {client_auth::requested, client_auth::required}) {
    pair.server.client_auth = wanted;
    EXPECT_THAT(problem_of(pair.load(pair.server, side::server)), HasSubstr("needs ssl.truststore.location"));
  }
}

TEST(Tls, HttpsDropsARemovedAuthorityAlsoWhenTheReloadFails) {
  tls_pair pair;
  tls_pair::use(pair.client, testing::issue(pair.authority, {.subject = {{"CN", "client"}}}));
  pair.save("/web.pem", pair.server.key_pem + pair.server.certificate_pem);
  pair.save("/ca.pem", pair.authority.certificate);
  rt::world& world = pair.server_host.core();
  const settings chosen{
      .keystore_location = "/web.pem", .truststore_location = "/ca.pem", .client_auth = client_auth::required};
  http::server web(world, {.secure = reloading_https(world, chosen, side::server).value()});
  world.post([&] { EXPECT_TRUE(web.listen({"", 443})); });
  const http::secure_layer secure = https(pair.load(pair.client, side::client).value());
  int admitted = 0;
  const auto get = [&]() -> rt::task<void> {
    const rt::endpoint server{"a", 443};
    if (co_await http::ask(pair.client_host.core(), server, {}, 5000, secure)) ++admitted;
  };
  // The second connection arrives during the reload that the first one starts.
  const auto get_twice = [&]() -> rt::task<void> {
    rt::gate both;
    both.spawn(get());
    both.spawn(get());
    co_await both.drained();
  };
  const auto admitted_with = [&](const std::string& trust_store) {
    pair.save("/ca.pem", trust_store);
    pair.simulator.run_for(std::chrono::seconds(11));
    admitted = 0;
    pair.simulator.run(pair.client_host, get_twice());
    return admitted;
  };
  EXPECT_EQ(admitted_with(pair.authority.certificate), 2);
  EXPECT_EQ(admitted_with(""), 0);
  pair.save("/web.pem", "damaged");
  EXPECT_EQ(admitted_with(pair.authority.certificate), 2);
  EXPECT_EQ(admitted_with(testing::make_authority("Other").certificate), 0);
  pair.simulator.run(pair.server_host, web.stop());
}

TEST(Tls, HttpsQueuesHandshakesBeyondItsLimit) {
  tls_pair pair;
  rt::world& world = pair.server_host.core();
  http::server web(world,
                   {.max_connections = 300, .secure = reloading_https(world, pair.server, side::server).value()});
  world.post([&] { EXPECT_TRUE(web.listen({"", 443})); });
  pair.simulator.run_for(std::chrono::seconds(1));
  rt::world& client = pair.client_host.core();
  const http::secure_layer secure = https(pair.load(pair.client, side::client).value());
  const auto get_behind_silent_clients = [&]() -> rt::task<void> {
    const rt::endpoint server{"a", 443};
    const rt::time_point start = client.now();
    std::vector<std::unique_ptr<rt::connection>> silent(256);
    for (auto& one : silent) one = (co_await client.net().connect(server, 5000)).value();
    EXPECT_TRUE(co_await http::ask(client, server, {}, 30'000, secure));
    EXPECT_GE(client.now() - start, std::chrono::seconds(10)) << "it starts when a silent one has timed out";
  };
  pair.simulator.run(pair.client_host, get_behind_silent_clients());
  pair.simulator.run(pair.server_host, web.stop());
}

TEST(Tls, AClientWithoutTrustAcceptsNoServer) {
  tls_pair pair;
  http::server web(pair.server_host.core(), {.secure = https(pair.load(pair.server, side::server).value())});
  pair.server_host.core().post([&] { EXPECT_TRUE(web.listen({"", 443})); });
  pair.simulator.run_for(std::chrono::seconds(1));
  const http::secure_layer secure = https(client_without_trust(pair.client_host.core().files()));
  EXPECT_THAT(problem_of(pair.simulator.run(pair.client_host,
                                            http::ask(pair.client_host.core(), {"a", 443}, {}, 5000, secure))),
              HasSubstr("isn't trusted"));
  pair.simulator.run(pair.server_host, web.stop());
}

// The stores come from stores/make.sh, and this name from Java's X500Principal.getName().
constexpr std::string_view stored_subject =
    R"(CN=\ \#one,1.2.840.113549.1.9.1=#16056140622e63,OU=a\=b+UID=u1,O=Müller\, Söhne \+ Co,DC=example,C=DE)";

TEST(KeyStores, LoadInEveryFormatAndTrustEachOther) {
  tls_pair pair;
  pair.server_host.step_clock(1'000'000'000'000);
  for (const char* name : {"keys.jks", "keys.p12", "rc2.p12", "trust.jks", "trust.p12", "ca.der", "des.key",
                           "traditional.key", "leaf.crt"}) {
    pair.save(std::string("/") + name, stored_file(name));
  }
  const std::vector<property_map> identities = {
      {{"ssl.keystore.location", "/keys.jks"},
       {"ssl.keystore.password", "store-secret"},
       {"ssl.key.password", "key-secret"}},
      {{"ssl.keystore.location", "/keys.p12"}, {"ssl.keystore.password", "store-secret"}},
      {{"ssl.keystore.location", "/rc2.p12"}, {"ssl.keystore.password", "store-secret"}},
      {{"ssl.key.location", "/des.key"}, {"ssl.certificate.location", "/leaf.crt"}, {"ssl.key.password", "key-secret"}},
      {{"ssl.key.location", "/traditional.key"},
       {"ssl.certificate.location", "/leaf.crt"},
       {"ssl.key.password", "key-secret"}}};
  const std::vector<property_map> trust = {
      {{"ssl.truststore.location", "/trust.jks"}, {"ssl.truststore.password", "geheim-ä€"}},
      {{"ssl.truststore.location", "/trust.jks"}},
      {{"ssl.truststore.location", "/trust.p12"}, {"ssl.truststore.password", "store-secret"}},
      {{"ssl.ca.location", "/ca.der"}},
      {{"ssl.ca.location", "/"}}};
  pair.server.client_auth = client_auth::required;
  pair.server.truststore_pem.clear();
  for (std::size_t i = 0; i < identities.size(); ++i) {
    SCOPED_TRACE(i);
    pair.client = read_settings(identities[i]).value();
    pair.client.truststore_pem = pair.authority.certificate;
    const settings trusting = read_settings(trust[i]).value();
    pair.server.truststore_location = trusting.truststore_location;
    pair.server.truststore_password = trusting.truststore_password;
    ASSERT_EQ(problem_of(pair.load(pair.client, side::client)), "no error");
    ASSERT_EQ(problem_of(pair.load(pair.server, side::server)), "no error");
    EXPECT_EQ(pair.connect(), "no error") << problem_of(pair.server_outcome);
    EXPECT_EQ(pair.server_end->peer_name(), stored_subject);
  }
}

TEST(KeyStores, NameTheCauseWithoutTheSecret) {
  tls_pair pair;
  const auto problem = [&](const std::string& content, const char* store_password, const char* key_password) {
    pair.save("/store", content);
    return problem_of(
        pair.load({.keystore_location = "/store", .keystore_password = store_password, .key_password = key_password},
                  side::server));
  };
  for (const char* name : {"keys.jks", "keys.p12"}) {
    const std::string store = stored_file(name);
    EXPECT_THAT(problem(store, "hunter2", ""),
                AllOf(HasSubstr("key store /store: the store's password is wrong"), Not(HasSubstr("hunter2"))));
    EXPECT_THAT(problem(store, "store-secret", "hunter2"), HasSubstr("(ssl.key.password) is wrong"));
    EXPECT_THAT(problem(store.substr(0, 300), "store-secret", ""), HasSubstr("cut short"));
  }
  EXPECT_THAT(problem(stored_file("keys.p12"), "", ""), HasSubstr("password"));
  EXPECT_THAT(problem(stored_file("des.key"), "", ""), HasSubstr("(ssl.key.password) is wrong or missing"));
  EXPECT_THAT(problem(stored_file("traditional.key"), "", ""), HasSubstr("(ssl.key.password) is wrong or missing"));
  EXPECT_THAT(problem(stored_file("trust.jks"), "", ""), HasSubstr("holds no private key"));
  EXPECT_THAT(problem(pair.server.key_pem + pair.authority.certificate, "", ""), HasSubstr("doesn't belong to"));
  EXPECT_THAT(problem_of(pair.load({.key_location = pair.server.key_pem}, side::client)), Not(HasSubstr("BEGIN")));
  EXPECT_THAT(problem_of(pair.load({.truststore_location = "/missing"}, side::client)), HasSubstr("/missing"));
  EXPECT_THAT(problem_of(pair.load({}, side::server)), HasSubstr("needs a key"));
}

TEST(KeyStores, TakePemThatLostItsLineBreaks) {
  tls_pair pair;
  std::ranges::replace(pair.server.key_pem, '\n', ' ');
  std::erase(pair.server.certificate_pem, '\n');
  pair.client.truststore_pem.insert(0, "\xEF\xBB\xBF");
  EXPECT_EQ(pair.connect(), "no error");
}

TEST(TlsSettings, ReadPrefixedPropertiesBeforePlainOnes) {
  const auto read = read_settings({{"ssl.keystore.location", "/a"},
                                   {"listener.name.x.ssl.keystore.location", "/b "},
                                   {"ssl.client.auth", "REQUIRED"},
                                   {"ssl.enabled.protocols", "TLSv1.2, TLSv1.1"},
                                   {"ssl.endpoint.identification.algorithm", ""},
                                   {"other", "1"}},
                                  "listener.name.x.");
  EXPECT_EQ(read, (settings{.keystore_location = "/b",
                            .tls_1_3 = false,
                            .verify_host_name = false,
                            .client_auth = client_auth::required}));
}

TEST(TlsSettings, RefuseUnknownAndUnsupportedProperties) {
  EXPECT_THAT(problem_of(read_settings({{"ssl.client.auht", "required"}})), HasSubstr("did you mean ssl.client.auth?"));
  EXPECT_THAT(problem_of(read_settings({{"ssl.client.auth", "yes"}})), HasSubstr("none, requested, required"));
  EXPECT_THAT(problem_of(read_settings({{"ssl.engine.factory.class", "a.B"}})), HasSubstr("isn't supported"));
  EXPECT_THAT(problem_of(read_settings({{"ssl.enabled.protocols", "TLSv1"}})), HasSubstr("must include"));
}

}  // namespace
}  // namespace moldau::security::tls
