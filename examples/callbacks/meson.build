project('monitor', 'c')

cluster = [dependency('libvotequorum'), dependency('ncssdk')]
test_monitor = executable('test_monitor', 'test_monitor.c', dependencies: [cluster, dependency('quorate')])
test('callbacks', test_monitor, args: files('busy.toml'))

monitor = executable('monitor', 'monitor.c', dependencies: cluster)
test('scenario', find_program('quorate'), protocol: 'tap', depends: monitor,
     args: ['run', '--tap', '-', '--stop-at-end', '--scenario', files('callbacks.toml'), '--', monitor.full_path()])
