# Sidekiq on its defaults. tests/e2e/applications/full_queues_test.py describes the interface.
ENV["REDIS_URL"] = "redis://127.0.0.1:#{ENV.fetch("PORT")}/0"
require "sidekiq"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN

class RecordJob
  include Sidekiq::Worker

  def perform(number, _text) = File.write("done.log", "#{number}\n", mode: "a")
end

case $PROGRAM_NAME == __FILE__ && ARGV[0]
when "fill"
  (0..).each do |number|
    job = [number, "x" * Integer(ENV.fetch("JOB_BYTES"))]
    is_scheduled = number < Integer(ENV.fetch("SCHEDULED_JOBS", 0))
    is_scheduled ? RecordJob.perform_in(1, *job) : RecordJob.perform_async(*job)
  rescue Redis::CommandError => error
    raise unless error.message.include?("OOM")

    File.write("accepted", number)
    break
  end
when "work"
  exec "/usr/bin/sidekiq", "-r", __FILE__
end
