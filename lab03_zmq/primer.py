"""The same as prime.py, under its name in the course's handout: python3 primer.py 5557 5558"""

import prime
import worker

if __name__ == "__main__":
    worker.main(prime.TASK)
