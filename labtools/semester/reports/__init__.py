"""The files of OUT that people read. docs/teachers/reports.md describes them.

class_reports      writes index.html, and the other files about the whole class
class_pages        fills the teacher's pages in templates/
review             what the teacher should see before the marks are released
summaries          JUnit XML and CSV
class_simulations  sums up the results of `labs grade --simulate`
student_reports    keeps each student's folder up to date
feedback           packs the students' reports for the LMS
"""
