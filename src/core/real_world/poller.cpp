#include "core/real_world/poller.hpp"

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <optional>
#include <span>
#include <system_error>
#include <utility>

#include "core/base/assert.hpp"

namespace moldau::real_world {
namespace {

constexpr std::uint32_t socket_events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLPRI;
constexpr std::size_t events_per_wait = 128;

std::uint32_t slot_of(poller::key of) {
  return static_cast<std::uint32_t>(std::to_underlying(of));
}

std::uint32_t generation_of(poller::key of) {
  return static_cast<std::uint32_t>(std::to_underlying(of) >> 32U);
}

bool change_epoll(const unique_fd& epoll, int operation, int fd, poller::key of, std::uint32_t events) {
  epoll_event wanted{.events = events | EPOLLET, .data = {.u64 = std::to_underlying(of)}};
  return ::epoll_ctl(epoll.get(), operation, fd, &wanted) == 0;
}

[[noreturn]] void throw_setup_error() {
  throw std::system_error(errno, std::system_category(), "cannot create an event loop");
}

unique_fd opened_or_throw(int fd) {
  if (fd < 0) throw_setup_error();
  return unique_fd(fd);
}

}  // namespace

// The eventfd and the timerfd are never read: each write and each expiry is a new edge anyway.
poller::poller(watcher& of_timer)
    : epoll_(opened_or_throw(::epoll_create1(EPOLL_CLOEXEC))),
      interrupts_(opened_or_throw(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK))),
      timer_(opened_or_throw(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK))) {
  timer_key_ = add(timer_.get(), of_timer, EPOLLIN);
  if (timer_key_ == key::none || !change_epoll(epoll_, EPOLL_CTL_ADD, interrupts_.get(), key::none, EPOLLIN)) {
    throw_setup_error();
  }
}

poller::key poller::add(int fd, watcher& to) {
  return add(fd, to, socket_events);
}

poller::key poller::add(int fd, watcher& to, std::uint32_t events) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  const std::uint32_t index = free_slots_.back();
  const key added{std::uint64_t{slots_[index].generation} << 32U | index};
  if (!change_epoll(epoll_, EPOLL_CTL_ADD, fd, added, events)) return key::none;
  free_slots_.pop_back();
  slots_[index].to = &to;
  return added;
}

bool poller::rearm(int fd, key of) {
  return change_epoll(epoll_, EPOLL_CTL_MOD, fd, of, socket_events);
}

void poller::remove(key of) {
  slot& used = slots_[slot_of(of)];
  MOLDAU_ASSERT(used.to != nullptr && used.generation == generation_of(of));
  used = {.to = nullptr, .generation = used.generation + 1};
  free_slots_.push_back(slot_of(of));
}

void poller::set_timer(rt::duration from_now) {
  // Zero would turn the timer off.
  const rt::duration wait = std::max(from_now, rt::duration(1));
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(wait);
  const itimerspec setting{.it_interval = {},
                           .it_value = {.tv_sec = seconds.count(), .tv_nsec = (wait - seconds).count()}};
  const int failed = ::timerfd_settime(timer_.get(), 0, &setting, nullptr);
  MOLDAU_ASSERT(failed == 0);
}

void poller::wait(bool may_block, std::vector<event>& into) {
  std::array<epoll_event, events_per_wait> ready;
  const int count = ::epoll_wait(epoll_.get(), ready.data(), static_cast<int>(ready.size()), may_block ? -1 : 0);
  MOLDAU_ASSERT(count >= 0 || errno == EINTR);
  std::optional<event> of_timer;
  for (const epoll_event& each : std::span(ready).first(static_cast<std::size_t>(std::max(count, 0)))) {
    const event one{.of = key{each.data.u64}, .events = each.events};
    if (one.of == timer_key_) {
      of_timer = one;
    } else if (one.of != key::none) {
      into.push_back(one);
    }
  }
  if (of_timer) into.push_back(*of_timer);
}

void poller::interrupt() {
  const int failed = ::eventfd_write(interrupts_.get(), 1);
  MOLDAU_ASSERT(failed == 0);
}

void poller::dispatch(const event& one) {
  const slot& used = slots_[slot_of(one.of)];
  if (used.generation == generation_of(one.of)) used.to->on_ready(one.events);
}

}  // namespace moldau::real_world
