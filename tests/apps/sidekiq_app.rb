# tests/e2e/queue_harness.py describes the interface.
ENV["REDIS_URL"] = "redis://127.0.0.1:#{ENV.fetch("PORT")}/0"
require "json"
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Sidekiq.options[:poll_interval_average] = 1

class RecordJob
  include Sidekiq::Worker

  def perform(number, text, due)
    File.write("done.log", "#{number} #{text.size} #{Time.now.to_f - due}\n", mode: "a")
  end
end

class FailingJob
  include Sidekiq::Worker
  sidekiq_options queue: "low", retry: 0

  def perform = raise("expected failure")
end

jobs = JSON.parse(File.read("jobs.json"))
case $PROGRAM_NAME == __FILE__ && ARGV[0]
when "produce"
  jobs.each do |job|
    RecordJob.set(queue: job["urgent"] ? "high" : "low")
             .perform_in(job["delay"], job["number"], "x" * job["size"], Time.now.to_f + job["delay"])
  end
  stats = Sidekiq::Stats.new
  backlog = stats.enqueued + stats.scheduled_size
  raise "wrong backlog" unless ENV["WORKERS_ARE_RUNNING"] || backlog == jobs.size
when "work"
  exec "/usr/bin/sidekiq", "-r", __FILE__, "-c", "8", "-q", "high", "-q", "low"
when "verify"
  FailingJob.perform_async
  sleep 0.2 until Sidekiq::DeadSet.new.size == 1 && Sidekiq::Stats.new.processed > jobs.size
  stats = Sidekiq::Stats.new
  raise "jobs are left" unless [stats.enqueued, stats.scheduled_size, stats.retry_size] == [0, 0, 0]
end
