#include "core/security/tls/connection.hpp"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <new>
#include <string_view>
#include <utility>

#include "core/base/assert.hpp"
#include "core/bytes/buffer_pool.hpp"
#include "core/rt/spawn.hpp"
#include "core/security/tls/buffer_budget.hpp"
#include "core/security/tls/certificate.hpp"
#include "core/security/tls/failure.hpp"
#include "core/security/tls/handles.hpp"
#include "core/security/tls/server_name.hpp"

namespace moldau::security::tls {
namespace {

constexpr std::size_t record_bytes_max = 16 * 1024;
/// A record's header, padding and tag, for any cipher suite.
constexpr std::size_t record_overhead_max = 128;
/// Plain bytes that are encrypted for one write to the socket. The block stays in the processor's cache.
constexpr std::size_t round_records = 16;
constexpr std::size_t round_bytes = round_records * record_bytes_max;
constexpr std::size_t large_block_bytes = round_bytes + round_records * record_overhead_max;
constexpr std::size_t record_block_bytes = record_bytes_max + record_overhead_max;
/// A read of this size is worth a large block even if nothing has arrived yet.
constexpr std::size_t large_read_bytes = 8 * record_bytes_max;
/// A connection waits for its next message with a buffer of this size, and for anything without a `buffer_permit`.
constexpr std::size_t small_block_bytes = 4096;
/// After an alert, the peer's bytes are read and dropped: closing over them would reset the connection, and the peer
/// might never see the alert.
constexpr std::int64_t linger_ms = 1000;
constexpr std::size_t linger_bytes_max = 64 * 1024;

shared_bytes take_large_block() {
  thread_local bytes::buffer_pool pool(4 * large_block_bytes);
  return pool.take(large_block_bytes);
}

/// The plain bytes that one write to the socket may hold.
std::size_t round_bytes_of(const buffer_permit& permit) {
  if (permit.size_bytes() == large_block_bytes) return round_bytes;
  return permit.size_bytes() > 0 ? record_bytes_max : small_block_bytes;
}

std::uint64_t chunk_bytes(const rt::chunk& piece) {
  const auto* memory = std::get_if<shared_bytes>(&piece);
  return memory != nullptr ? memory->size() : std::get<rt::file_range>(piece).size_bytes;
}

}  // namespace

/// OpenSSL reads from `received_` and writes to `sealed_`, and never waits. Reading never writes to the socket: its
/// rare output (a key update) leaves with the next write, so reads and writes stay independent.
class connection::session {
 public:
  session(rt::world& world, std::unique_ptr<rt::connection> stream, std::shared_ptr<const context> with,
          std::string host)
      : inner(std::move(stream)), world_(world), context_(std::move(with)), host_(std::move(host)) {
    ssl_.reset(SSL_new(context_->native()));
    BIO* buffers = ssl_ ? BIO_new(buffer_method()) : nullptr;
    if (buffers == nullptr) throw std::bad_alloc();
    BIO_set_data(buffers, this);
    BIO_set_init(buffers, 1);
    SSL_set_bio(ssl_.get(), buffers, buffers);
    SSL_set_app_data(ssl_.get(), this);
    SSL_set_verify(ssl_.get(), SSL_get_verify_mode(ssl_.get()), &note_certificate_problem);
  }

  static rt::task<result<void>> handshake(std::shared_ptr<session> self, std::int64_t timeout_ms);
  static rt::task<void> read(std::shared_ptr<session> self, mutable_bytes into,
                             rt::completion<result<std::size_t>>& done);
  static rt::task<void> write(std::shared_ptr<session> self, rt::completion<result<void>>& done);
  static rt::task<void> send_close_notify(std::shared_ptr<session> self);

  /// Decrypts bytes that have arrived. Nothing means that more must be received first.
  std::optional<result<std::size_t>> decrypt(mutable_bytes into);
  void queue(std::vector<rt::chunk>& chunks);
  void close() {
    if (!failure_) failure_ = error{errc::closed, "the connection was closed"};
    inner->close();
  }
  [[nodiscard]] bool may_notify() const { return is_established_ && !failure_ && !is_writing_ && !is_ended_; }
  [[nodiscard]] const SSL* ssl() const { return ssl_.get(); }

  const std::unique_ptr<rt::connection> inner;

 private:
  static const BIO_METHOD* buffer_method();
  static int note_certificate_problem(int is_valid, X509_STORE_CTX* check);
  std::size_t give_received(mutable_bytes into);
  void release_input();
  void take_sealed(bytes_view encrypted);
  void finish_block();

  result<void> prepare_handshake();
  rt::task<result<void>> exchange_handshake();
  result<void> check_first_bytes();
  rt::task<void> send_alert();
  error take_failure();

  rt::task<result<void>> receive(bool expects_much);
  rt::task<result<void>> flush();
  /// The parts of files among the next `bytes_max` plain bytes that aren't in the page cache.
  [[nodiscard]] std::vector<rt::file_range> find_evicted(std::uint64_t bytes_max) const;
  result<void> encrypt_round(std::size_t bytes_max);
  result<void> encrypt(bytes_view plain);
  result<void> copy_plain(mutable_bytes into);
  void advance(std::size_t size);

  rt::world& world_;
  std::shared_ptr<const context> context_;
  std::string host_;
  handle<SSL, SSL_free> ssl_;
  std::optional<error> failure_;
  std::string certificate_problem_;
  bool is_established_ = false;
  bool is_writing_ = false;
  /// The peer has ended its side.
  bool is_ended_ = false;

  std::array<std::byte, small_block_bytes> small_input_;
  shared_bytes large_input_;
  /// Held with the block: a caller that waits for memory may leave it unread for long.
  buffer_permit input_permit_;
  bytes_view received_;
  bool was_input_full_ = false;
  /// The caller has asked for more than a small block, which it doesn't before authentication.
  bool reads_large_messages_ = false;

  /// The write under way.
  std::vector<rt::chunk> plain_;
  std::size_t plain_index_ = 0;
  std::uint64_t plain_offset_ = 0;
  std::uint64_t plain_left_ = 0;

  std::vector<rt::chunk> sealed_;
  shared_bytes block_;
  std::size_t block_used_ = 0;
  std::size_t unsent_bytes_ = 0;
};

// The buffers behind OpenSSL.

const BIO_METHOD* connection::session::buffer_method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "moldau");
    if (made == nullptr) throw std::bad_alloc();
    BIO_meth_set_read_ex(made, [](BIO* bio, char* into, std::size_t size, std::size_t* got) {
      *got = static_cast<session*>(BIO_get_data(bio))->give_received({reinterpret_cast<std::byte*>(into), size});
      BIO_clear_retry_flags(bio);
      if (*got == 0) BIO_set_retry_read(bio);
      return *got > 0 ? 1 : 0;
    });
    BIO_meth_set_write_ex(made, [](BIO* bio, const char* from, std::size_t size, std::size_t* taken) {
      static_cast<session*>(BIO_get_data(bio))->take_sealed(as_bytes({from, size}));
      *taken = size;
      return 1;
    });
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1L : 0L; });
    return made;
  }();
  return method;
}

std::size_t connection::session::give_received(mutable_bytes into) {
  const std::size_t size = std::min(into.size(), received_.size());
  if (size > 0) std::memcpy(into.data(), received_.data(), size);
  received_ = received_.subspan(size);
  if (received_.empty()) release_input();
  return size;
}

void connection::session::release_input() {
  received_ = {};
  large_input_ = {};
  input_permit_ = {};
}

void connection::session::take_sealed(bytes_view encrypted) {
  if (encrypted.empty()) return;
  if (block_.size() - block_used_ < encrypted.size()) {
    finish_block();
    block_ = shared_bytes::allocate(encrypted.size());
  }
  std::memcpy(block_.writable().data() + block_used_, encrypted.data(), encrypted.size());
  block_used_ += encrypted.size();
  unsent_bytes_ += encrypted.size();
}

void connection::session::finish_block() {
  if (block_used_ > 0) sealed_.emplace_back(block_.slice(0, block_used_));
  block_ = {};
  block_used_ = 0;
}

rt::task<result<void>> connection::session::flush() {
  finish_block();
  unsent_bytes_ = 0;
  if (sealed_.empty()) co_return result<void>();
  co_return co_await inner->write_from(sealed_);
}

rt::task<result<void>> connection::session::receive(bool expects_much) {
  MOLDAU_ASSERT(received_.empty());
  shared_bytes large;
  buffer_permit permit = expects_much ? buffer_permit(large_block_bytes, record_block_bytes) : buffer_permit();
  if (permit.size_bytes() > 0) {
    large = permit.size_bytes() == large_block_bytes ? take_large_block() : shared_bytes::allocate(record_block_bytes);
  }
  const mutable_bytes space = large.empty() ? mutable_bytes(small_input_) : large.writable();
  const auto got = co_await inner->read_some(space);
  if (failure_) co_return std::unexpected(*failure_);
  if (!got) co_return std::unexpected(got.error());
  is_ended_ = *got == 0;
  was_input_full_ = *got == space.size();
  received_ = space.first(*got);
  if (!is_ended_) {
    large_input_ = std::move(large);
    input_permit_ = std::move(permit);
  }
  co_return result<void>();
}

// The handshake.

int connection::session::note_certificate_problem(int is_valid, X509_STORE_CTX* check) {
  const auto* ssl = static_cast<const SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& self = *static_cast<session*>(SSL_get_app_data(ssl));
  if (is_valid == 0 && SSL_get_verify_mode(ssl) != SSL_VERIFY_NONE) {
    self.certificate_problem_ = explain_certificate(X509_STORE_CTX_get_error(check),
                                                    X509_STORE_CTX_get_current_cert(check), *self.context_, self.host_);
  }
  return is_valid;
}

error connection::session::take_failure() {
  error why = explain_failure(*context_);
  if (!certificate_problem_.empty()) why = {refused, std::exchange(certificate_problem_, {})};
  return why;
}

result<void> connection::session::prepare_handshake() {
  X509_VERIFY_PARAM* checks = SSL_get0_param(ssl_.get());
  X509_VERIFY_PARAM_set_time(checks, static_cast<time_t>(world_.wall_ms() / 1000));
  if (context_->side() == side::server) {
    SSL_set_accept_state(ssl_.get());
    return {};
  }
  SSL_set_connect_state(ssl_.get());
  send_server_name(*ssl_, host_);
  if (context_->verifies_host_name() && !require_server_name(*ssl_, host_)) {
    return fail(refused, fmt::format("a certificate can't be checked against the host name '{}'", host_));
  }
  return {};
}

/// Recognises a peer that doesn't speak TLS, and answers a client in a way that it can report.
result<void> connection::session::check_first_bytes() {
  constexpr char alert_record = 21;
  constexpr char handshake_record = 22;
  const char first = as_text(received_).front();
  if (first == handshake_record || first == alert_record) return {};
  if (context_->side() == side::client) {
    return fail(refused, "the server doesn't speak TLS on this port; check the port and the protocol");
  }
  if (first >= 'A' && first <= 'Z') {
    take_sealed(
        as_bytes("HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: text/plain\r\n"
                 "Content-Length: 32\r\n\r\nThis port needs TLS (https://).\n"));
    return fail(refused, "the client sent plain HTTP to a TLS port");
  }
  take_sealed(as_bytes(std::string_view("\x15\x03\x03\x00\x02\x02\x0a", 7)));  // Fatal: unexpected_message.
  return fail(refused, "the client doesn't speak TLS: its security.protocol must be SSL or SASL_SSL for this port");
}

rt::task<result<void>> connection::session::exchange_handshake() {
  if (failure_) co_return std::unexpected(*failure_);
  MOLDAU_CO_TRY(prepare_handshake());
  for (bool is_first = true;; is_first = false) {
    ERR_clear_error();
    const int outcome = SSL_do_handshake(ssl_.get());
    if (outcome != 1 && SSL_get_error(ssl_.get(), outcome) != SSL_ERROR_WANT_READ) {
      co_return std::unexpected(take_failure());
    }
    const auto sent = co_await flush();
    if (failure_) co_return std::unexpected(*failure_);
    if (sent && outcome == 1) co_return result<void>();
    // If the peer has gone, its alert may still be there to read.
    if (!sent && !received_.empty()) co_return sent;
    const auto got = co_await receive(false);
    if (failure_) co_return std::unexpected(*failure_);
    if (!got || is_ended_) {
      // A plain Kafka listener closes too, but so does a server that is stopping: only a retry tells them apart.
      const bool may_be_plain = is_first && context_->side() == side::client;
      co_return fail(errc::network_exception,
                     fmt::format("{} closed the connection during the TLS handshake{}", other_side(*context_),
                                 may_be_plain ? ": it may not speak TLS on this port" : ""));
    }
    if (is_first) MOLDAU_CO_TRY(check_first_bytes());
  }
}

rt::task<void> connection::session::send_alert() {
  const auto limit = world_.post_at(world_.now() + std::chrono::milliseconds(linger_ms), [this] { inner->close(); });
  const auto sent = co_await flush();
  if (!sent) co_return;
  for (std::size_t dropped = 0; dropped < linger_bytes_max;) {
    const auto got = co_await inner->read_some(small_input_);
    if (!got || *got == 0) break;
    dropped += *got;
  }
}

rt::task<result<void>> connection::session::handshake(std::shared_ptr<session> self, std::int64_t timeout_ms) {
  MOLDAU_ASSERT(!self->is_established_);
  session& here = *self;
  auto limit = here.world_.post_at(here.world_.now() + std::chrono::milliseconds(timeout_ms), [&here, timeout_ms] {
    if (!here.failure_) {
      here.failure_ = error{errc::timed_out, fmt::format("{} didn't finish the TLS handshake within {} ms",
                                                         other_side(*here.context_), timeout_ms)};
    }
    here.inner->close();
  });
  const auto outcome = co_await here.exchange_handshake();
  limit.reset();
  if (outcome) {
    here.is_established_ = true;
    co_return outcome;
  }
  here.failure_ = outcome.error();
  if (here.unsent_bytes_ > 0) co_await here.send_alert();
  here.inner->close();
  co_return outcome;
}

// Reading.

std::optional<result<std::size_t>> connection::session::decrypt(mutable_bytes into) {
  if (failure_) return result<std::size_t>(std::unexpect, *failure_);
  MOLDAU_ASSERT(is_established_ && !into.empty());
  if (into.size() > small_block_bytes) reads_large_messages_ = true;
  std::size_t filled = 0;
  while (filled < into.size() && (!received_.empty() || SSL_pending(ssl_.get()) > 0)) {
    std::size_t got = 0;
    if (ERR_peek_error() != 0) ERR_clear_error();
    if (SSL_read_ex(ssl_.get(), into.data() + filled, into.size() - filled, &got) == 1) {
      filled += got;
      continue;
    }
    const int why = SSL_get_error(ssl_.get(), 0);
    if (why == SSL_ERROR_WANT_READ) continue;
    if (why == SSL_ERROR_ZERO_RETURN) {
      is_ended_ = true;
    } else {
      failure_ = take_failure();
    }
    release_input();
    break;
  }
  if (!failure_ && unsent_bytes_ > record_bytes_max) {
    failure_ = error{errc::network_exception, fmt::format("{} keeps asking to renegotiate TLS", other_side(*context_))};
  }
  if (filled == 0 && failure_) return result<std::size_t>(std::unexpect, *failure_);
  if (filled == 0 && !is_ended_) return std::nullopt;
  return filled;
}

rt::task<void> connection::session::read(std::shared_ptr<session> self, mutable_bytes into,
                                         rt::completion<result<std::size_t>>& done) {
  std::optional<result<std::size_t>> outcome;
  while (!outcome) {
    // The length of a message comes with its first record, so even a read of a few bytes may need a full one.
    const bool expects_much = self->reads_large_messages_ && (self->was_input_full_ || into.size() >= large_read_bytes);
    const auto got = co_await self->receive(expects_much);
    if (got) {
      outcome = self->decrypt(into);
    } else {
      outcome.emplace(std::unexpect, got.error());
    }
  }
  done.set(*std::move(outcome));
}

// Writing.

void connection::session::queue(std::vector<rt::chunk>& chunks) {
  MOLDAU_ASSERT(!is_writing_ && (is_established_ || failure_));
  is_writing_ = true;
  plain_.swap(chunks);
  plain_index_ = 0;
  plain_offset_ = 0;
  plain_left_ = 0;
  for (const rt::chunk& piece : plain_) plain_left_ += chunk_bytes(piece);
  advance(0);
}

void connection::session::advance(std::size_t size) {
  plain_offset_ += size;
  plain_left_ -= size;
  while (plain_index_ < plain_.size() && plain_offset_ == chunk_bytes(plain_[plain_index_])) {
    plain_[plain_index_++] = shared_bytes();
    plain_offset_ = 0;
  }
}

std::vector<rt::file_range> connection::session::find_evicted(std::uint64_t bytes_max) const {
  std::vector<rt::file_range> out;
  for (std::size_t i = plain_index_; i < plain_.size() && bytes_max > 0; ++i) {
    const std::uint64_t sent = i == plain_index_ ? plain_offset_ : 0;
    const std::uint64_t size = std::min(chunk_bytes(plain_[i]) - sent, bytes_max);
    bytes_max -= size;
    const auto* range = std::get_if<rt::file_range>(&plain_[i]);
    if (range != nullptr && !range->source->is_resident(range->position + sent, size)) {
      out.push_back({.source = range->source, .position = range->position + sent, .size_bytes = size});
    }
  }
  return out;
}

result<void> connection::session::copy_plain(mutable_bytes into) {
  while (!into.empty()) {
    const rt::chunk& piece = plain_[plain_index_];
    const auto size =
        static_cast<std::size_t>(std::min<std::uint64_t>(into.size(), chunk_bytes(piece) - plain_offset_));
    if (const auto* memory = std::get_if<shared_bytes>(&piece)) {
      std::memcpy(into.data(), memory->data() + plain_offset_, size);
    } else {
      const auto& range = std::get<rt::file_range>(piece);
      MOLDAU_TRY_ASSIGN(const std::size_t got, range.source->read_at(range.position + plain_offset_, into.first(size)));
      if (got < size) return fail(errc::io_error, "the file ends within the range to be sent");
    }
    advance(size);
    into = into.subspan(size);
  }
  return {};
}

result<void> connection::session::encrypt(bytes_view plain) {
  std::size_t taken = 0;
  if (SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &taken) != 1) return std::unexpected(take_failure());
  MOLDAU_ASSERT(taken == plain.size());
  return {};
}

/// Every record but the last of a round is full. Memory is encrypted from where it is; only small pieces and files are
/// gathered first.
result<void> connection::session::encrypt_round(std::size_t bytes_max) {
  auto left = static_cast<std::size_t>(std::min<std::uint64_t>(plain_left_, bytes_max));
  finish_block();
  block_ = left > record_bytes_max ? take_large_block() : shared_bytes::allocate(left + record_overhead_max);
  shared_bytes gathered;
  while (left > 0) {
    const rt::chunk& piece = plain_[plain_index_];
    const auto* memory = std::get_if<shared_bytes>(&piece);
    const std::uint64_t in_piece = chunk_bytes(piece) - plain_offset_;
    std::size_t size = in_piece >= left ? left : static_cast<std::size_t>(in_piece - in_piece % record_bytes_max);
    if (memory != nullptr && size > 0) {
      MOLDAU_TRY(encrypt(memory->view().subspan(plain_offset_, size)));
      advance(size);
    } else {
      if (size == 0) size = std::min(left, record_bytes_max);
      if (gathered.empty()) gathered = left > record_bytes_max ? take_large_block() : shared_bytes::allocate(left);
      MOLDAU_TRY(copy_plain(gathered.writable().first(size)));
      MOLDAU_TRY(encrypt(gathered.view().first(size)));
    }
    left -= size;
  }
  return {};
}

rt::task<void> connection::session::write(std::shared_ptr<session> self, rt::completion<result<void>>& done) {
  result<void> outcome;
  if (self->failure_) outcome = std::unexpected(*self->failure_);
  while (outcome && self->plain_left_ > 0) {
    const buffer_permit permit(self->plain_left_ > record_bytes_max ? large_block_bytes : 0,
                               self->plain_left_ > small_block_bytes ? record_block_bytes : 0);
    const std::vector<rt::file_range> evicted = self->find_evicted(round_bytes_of(permit));
    const auto load = [&evicted] {
      for (const rt::file_range& one : evicted) one.source->make_resident(one.position, one.size_bytes);
    };
    if (!evicted.empty()) co_await self->world_.offload(load);
    if (self->failure_) {
      outcome = std::unexpected(*self->failure_);
    } else if (outcome = self->encrypt_round(round_bytes_of(permit)); outcome) {
      outcome = co_await self->flush();
    } else {
      // A part of the write is missing from the stream, so nothing may follow.
      self->failure_ = outcome.error();
    }
  }
  self->plain_.clear();
  self->is_writing_ = false;
  done.set(std::move(outcome));
}

rt::task<void> connection::session::send_close_notify(std::shared_ptr<session> self) {
  SSL_shutdown(self->ssl_.get());
  ERR_clear_error();
  (void)co_await self->flush();
}

connection::connection(rt::world& world, std::unique_ptr<rt::connection> inner, std::shared_ptr<const context> with,
                       std::string host)
    : session_(std::make_shared<session>(world, std::move(inner), std::move(with), std::move(host))) {}

connection::~connection() {
  session_->close();
}

rt::task<result<void>> connection::handshake(std::int64_t timeout_ms) {
  return session::handshake(session_, timeout_ms);
}

std::optional<std::string> connection::peer_name() const {
  const X509* certificate = SSL_get0_peer_certificate(session_->ssl());
  if (certificate == nullptr || SSL_get_verify_result(session_->ssl()) != X509_V_OK) return std::nullopt;
  return subject_of(certificate);
}

std::vector<std::string> connection::peer_certificates() const {
  std::vector<std::string> out;
  const auto add = [&](const X509* certificate) {
    unsigned char* der = nullptr;
    const int size = i2d_X509(certificate, &der);
    if (size > 0) out.emplace_back(der, der + size);
    OPENSSL_free(der);
  };
  if (const X509* own = SSL_get0_peer_certificate(session_->ssl())) add(own);
  const auto* chain = SSL_get_peer_cert_chain(session_->ssl());
  for (int i = 0; i < sk_X509_num(chain); ++i) add(sk_X509_value(chain, i));
  return out;
}

std::string connection::protocol() const {
  return SSL_get_version(session_->ssl());
}

std::string connection::cipher_suite() const {
  return SSL_CIPHER_standard_name(SSL_get_current_cipher(session_->ssl()));
}

void connection::close() {
  // Sent only if the socket takes it at once.
  if (session_->may_notify()) rt::spawn(session::send_close_notify(session_));
  session_->close();
}

std::uint64_t connection::arrived_bytes() const {
  return session_->inner->arrived_bytes();
}

rt::endpoint connection::local() const {
  return session_->inner->local();
}

rt::endpoint connection::remote() const {
  return session_->inner->remote();
}

void connection::start_read(mutable_bytes into, rt::completion<result<std::size_t>>& done) {
  if (auto ready = session_->decrypt(into)) return done.set(*std::move(ready));
  rt::spawn(session::read(session_, into, done));
}

void connection::start_write(std::vector<rt::chunk>& chunks, rt::completion<result<void>>& done) {
  session_->queue(chunks);
  rt::spawn(session::write(session_, done));
}

}  // namespace moldau::security::tls
