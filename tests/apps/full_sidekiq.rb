# Sidekiq on its defaults, except for shorter waits. tests/e2e/full_queue_harness.py describes the
# interface.
ENV["REDIS_URL"] = "redis://127.0.0.1:#{ENV.fetch("PORT")}/0"
require "sidekiq"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Sidekiq.options[:poll_interval_average] = 0.5
Sidekiq.error_handlers.replace([->(error, _) { warn error.message }])

class RecordJob
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(number, kind, _payload)
    File.write("started.log", "#{number}\n", mode: "a")
    sleep 0.05 while File.exist?("hold")
    if kind == "retried" && !File.exist?("failed#{number}")
      File.write("failed#{number}", "")
      raise "the first attempt fails"
    end
    File.write("done.log", "#{number}\n", mode: "a")
    raise "the job fails" if kind == "failing"
  end
end

case $PROGRAM_NAME == __FILE__ && ARGV[0]
when "produce"
  $stdout.sync = true
  $stdin.each_line do |line|
    number, kind, payload = line.split
    job = kind == "failing" ? RecordJob.set(retry: 0) : RecordJob
    job.perform_in(kind == "scheduled" ? 1 : 0, Integer(number), kind, payload)
    puts "accepted"
  rescue Redis::CommandError => error
    puts error.message
  end
when "work"
  exec "/usr/bin/sidekiq", "--require", __FILE__, "--timeout", "1"
end
