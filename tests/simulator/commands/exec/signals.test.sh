#!/bin/bash
# `quorate exec` treats signals as a shell does.
quorate serve --detach --name "shells-$$" --owner $$ > /dev/null
echo 'echo started; quorate status > /dev/null; touch ready; exec sleep 600' > foreground

case_program_that_handles_signal_gets_it_although_caller_ignores_it() {
    cat > handler.py << 'END'
import pathlib, signal, sys, time
number = int(sys.argv[1])
signal.signal(number, lambda *_: sys.exit(7))
pathlib.Path("ready").touch()
time.sleep(600)
END
    cat > sigwait.py << 'END'
import pathlib, signal, sys, time
number = int(sys.argv[1])
signal.pthread_sigmask(signal.SIG_BLOCK, [number])
pathlib.Path("ready").touch()
signal.sigwait([number])
time.sleep(0.5)
sys.exit(7)
END
    for signal in HUP INT; do
        for program in handler.py sigwait.py; do
            rm -f ready
            nohup quorate exec --name "shells-$$" -- python3 $program "$(kill -l $signal)" &> printed &
            await test -e ready
            kill -$signal $!
            exits 7 wait $!
        done
    done
}

case_background_job_of_script_survives_ctrl_c() {
    cat > peer << END
trap : INT
quorate exec --name shells-$$ -- sh foreground &
until test -e typed; do sleep 0.02; done
sleep 1; kill \$!; wait \$!
END
    dies_of TERM python3 terminal.py bash peer
}
