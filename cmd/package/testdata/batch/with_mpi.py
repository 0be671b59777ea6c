"""The ranks of MPI exchange the names of their hosts."""
import socket

from mpi4py import MPI

hosts, total = MPI.COMM_WORLD.gather(socket.gethostname()), MPI.COMM_WORLD.allreduce(MPI.COMM_WORLD.rank)
if hosts:
    print(*sorted(hosts), "sum", total)
