"""submitit runs an array, a job on all hosts, and one that continues from a checkpoint after its signal."""
import pathlib
import socket
import subprocess
import time

import submitit


class Training(submitit.helpers.Checkpointable):
    epoch = 0

    def __call__(self):
        self.epoch += 1
        if self.epoch == 1:
            pathlib.Path("training").touch()
            time.sleep(1000)
        return self.epoch


executor = submitit.AutoExecutor("submitit")
executor.update_parameters(timeout_min=30, slurm_array_parallelism=2)
print(executor.cluster, [job.result() for job in executor.map_array(pow, [2, 3, 4], [2, 2, 2])])

job = executor.submit(Training())
while not pathlib.Path("training").exists():
    time.sleep(0.2)
subprocess.check_call(["scancel", "--signal=USR2", job.job_id])
print("epoch", job.result())

executor.update_parameters(nodes=3)
print(*sorted(executor.submit(socket.gethostname).results()))
